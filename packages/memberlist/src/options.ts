import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'

import { AddressRange, parseAddress } from './core/address.ts'
import type { Member } from './core/members/member.ts'
import type { Timing } from './core/settings.ts'
import { parseTarget } from './core/streams/target.ts'
import { MemberlistError } from './errors.ts'
import { lan } from './presets.ts'
import { DEFAULT_PORT, MAX_LABEL_BYTES } from './wire/constants.ts'

const MAX_NAME_BYTES = 255
const DAY_MS = 86_400_000

export interface MemberlistOptions extends Partial<Timing> {
  /**
   * Must differ between members. A node that starts again had better take a new one, since the old one stays taken until its
   * death is noticed. By default the host name and some random letters.
   */
  readonly name?: string
  /** Where to listen, by UDP and TCP; 0.0.0.0 and port 7946 by default. Port 0 takes any. */
  readonly bind?: { readonly address?: string; readonly port?: number }
  /** The address that others are told, if they must use another one than `bind` says. */
  readonly advertise?: { readonly address: string; readonly port?: number }
  /** What this member says about itself, up to 512 bytes. Asked at the start and by `updateMeta`. */
  readonly meta?: () => Uint8Array
  /** Keys of 16, 24 or 32 bytes. The first encrypts, all decrypt. None means that all is sent plain. */
  readonly keys?: readonly Uint8Array[]
  /** Members hear only those with the same label, up to 255 bytes. Keeps clusters apart; it is no secret. */
  readonly label?: string
  /** Something in front of this member takes the label off what arrives. */
  readonly skipInboundLabelCheck?: boolean
  readonly compression?: boolean
  /** `false` takes plain messages too, while a running cluster is moved to encryption. */
  readonly verifyIncoming?: boolean
  /** `false` sends plain messages in spite of keys, while a running cluster is moved to encryption. */
  readonly verifyOutgoing?: boolean
  /** Ranges such as `10.0.0.0/8` that members must be in. None means that all may join. */
  readonly allow?: readonly string[]
  /** How many members there may be; further ones are ignored. */
  readonly maxMembers?: number
  /**
   * Lost members, these seeds and whatever was given to `join` are tried again this often, so that a partition heals.
   * An address that a member once had is rejoined only if the cluster there has a known member. `false` for never, as
   * in Go.
   */
  readonly rejoin?: { readonly seeds?: readonly string[]; readonly everyMs?: number } | false
  /**
   * Whether `found`, which a rejoin met, is the member `known` after a restart under another name. Without this
   * function, a seed that has no other members is assumed to have restarted.
   */
  readonly isRestartOf?: (known: Member, found: Member) => boolean
  /** Versions of what the program puts into meta, messages and state. Who doesn't understand the others can't join. */
  readonly applicationVersion?: {
    readonly min: number
    readonly max: number
    readonly current: number
  }
  /** Whether a member may be in the list. Asked for whatever it says about itself. */
  readonly acceptsMember?: (member: Member) => boolean
  /** Whether two clusters may become one. Asked when this member joins or is joined, with what the other one knows. */
  readonly acceptsMerge?: (members: readonly Member[]) => boolean
  /** Sent with the answer to each probe; the one who probes gets it with its `ping` event. */
  readonly ackPayload?: () => Uint8Array
}

type Range = readonly [least: number, most: number]

const TIMING: { readonly [Name in Exclude<keyof Timing, 'tcpPings'>]: Range } = {
  probeIntervalMs: [1, DAY_MS],
  probeTimeoutMs: [1, DAY_MS],
  indirectChecks: [0, 100],
  awarenessMaxMultiplier: [1, 100],
  suspicionMult: [1, 1_000],
  suspicionMaxTimeoutMult: [1, 1_000],
  retransmitMult: [1, 100],
  gossipIntervalMs: [1, DAY_MS],
  gossipNodes: [1, 100],
  gossipToTheDeadMs: [0, DAY_MS],
  pushPullIntervalMs: [0, DAY_MS],
  tcpTimeoutMs: [1, DAY_MS],
  deadNodeReclaimMs: [0, DAY_MS],
}

const OTHERS: { readonly [Name in Exclude<keyof MemberlistOptions, keyof typeof TIMING>]: string } =
  {
    name: 'string',
    bind: 'object',
    advertise: 'object',
    meta: 'function',
    keys: 'object',
    label: 'string',
    skipInboundLabelCheck: 'boolean',
    compression: 'boolean',
    verifyIncoming: 'boolean',
    verifyOutgoing: 'boolean',
    allow: 'object',
    maxMembers: 'number',
    rejoin: 'object',
    applicationVersion: 'object',
    acceptsMember: 'function',
    acceptsMerge: 'function',
    isRestartOf: 'function',
    ackPayload: 'function',
    tcpPings: 'boolean',
  }

export interface ResolvedOptions {
  readonly timing: Timing
  readonly name: string
  readonly bind: { readonly address: string; readonly port: number }
  readonly label: Buffer
  readonly allowed: readonly AddressRange[]
  readonly maxMembers: number
  readonly rejoinIntervalMs: number
  readonly seeds: readonly string[]
  readonly applicationVersion: readonly [min: number, max: number, current: number]
}

/** @throws {MemberlistError} `ERR_OPTION`, with all that is wrong */
export function resolveOptions(given: MemberlistOptions): ResolvedOptions {
  const problems = [...problemsOfKind(given)]
  if (problems.length > 0) throw new MemberlistError('ERR_OPTION', problems.join('; '))
  const { min, max, current } = given.applicationVersion ?? { min: 0, max: 0, current: 0 }
  const rejoin = given.rejoin === false ? { everyMs: 0 } : (given.rejoin ?? {})
  const options: ResolvedOptions = {
    timing: { ...lan(), ...onlyDefined(given) },
    name: given.name ?? `${hostname()}-${randomBytes(4).toString('hex')}`,
    bind: { address: given.bind?.address ?? '0.0.0.0', port: given.bind?.port ?? DEFAULT_PORT },
    label: Buffer.from(given.label ?? ''),
    allowed: (given.allow ?? []).flatMap((text) => AddressRange.parse(text) ?? []),
    maxMembers: given.maxMembers ?? 16_384,
    rejoinIntervalMs: rejoin.everyMs ?? 30_000,
    seeds: rejoin.seeds ?? [],
    applicationVersion: [min, max, current],
  }
  problems.push(...problemsOfValue(options, given))
  if (problems.length > 0) throw new MemberlistError('ERR_OPTION', problems.join('; '))
  return options
}

function onlyDefined(given: MemberlistOptions): Partial<Timing> {
  const names = [...Object.keys(TIMING), 'tcpPings']
  return Object.fromEntries(
    Object.entries(given).filter(([name, value]) => names.includes(name) && value !== undefined),
  )
}

function* problemsOfKind(given: MemberlistOptions): Iterable<string> {
  for (const [name, value] of Object.entries(given) as [string, unknown][]) {
    if (value === undefined) continue
    const range = (TIMING as Readonly<Record<string, Range>>)[name]
    const kind = (OTHERS as Readonly<Record<string, string>>)[name]
    if (range !== undefined) yield* problemsOfNumber(name, value, range)
    else if (kind === undefined) yield `unknown option ${name}`
    else if (value === null || (typeof value !== kind && !(name === 'rejoin' && value === false))) {
      yield `invalid ${name}: expected a ${kind}`
    }
  }
}

function* problemsOfNumber(name: string, value: unknown, [least, most]: Range): Iterable<string> {
  if (!Number.isInteger(value) || (value as number) < least || (value as number) > most) {
    yield `invalid ${name}: ${String(value)} is not an integer from ${least} to ${most}`
  }
}

function* problemsOfValue(options: ResolvedOptions, given: MemberlistOptions): Iterable<string> {
  const { timing, name, bind, label } = options
  const nameBytes = Buffer.byteLength(name)
  if (nameBytes === 0 || nameBytes > MAX_NAME_BYTES) {
    yield `invalid name: ${nameBytes} bytes, not 1 to ${MAX_NAME_BYTES}`
  }
  if (timing.probeTimeoutMs >= timing.probeIntervalMs) {
    yield `invalid probeTimeoutMs: ${timing.probeTimeoutMs} >= probeIntervalMs ${timing.probeIntervalMs}`
  }
  if (label.length > MAX_LABEL_BYTES) {
    yield `invalid label: ${label.length} bytes > ${MAX_LABEL_BYTES}`
  }
  for (const [where, address] of [
    ['bind', bind.address],
    ['advertise', given.advertise?.address ?? bind.address],
  ] as const) {
    if (parseAddress(address) === undefined) {
      yield `invalid ${where}.address: ${JSON.stringify(address)} is not an IP address`
    }
  }
  yield* problemsOfNumber('bind.port', bind.port, [0, 0xffff])
  yield* problemsOfNumber('advertise.port', given.advertise?.port ?? 1, [1, 0xffff])
  yield* problemsOfNumber('maxMembers', options.maxMembers, [1, 1_048_576])
  yield* problemsOfNumber('rejoin.everyMs', options.rejoinIntervalMs, [0, DAY_MS])
  for (const text of given.allow ?? []) {
    if (AddressRange.parse(text) !== undefined) continue
    yield `invalid allow: ${JSON.stringify(text)} is not a CIDR range such as 10.0.0.0/8`
  }
  for (const seed of options.seeds) {
    if (parseTarget(seed, 1) === undefined) yield `invalid rejoin.seeds: ${JSON.stringify(seed)}`
  }
  const [min, max, current] = options.applicationVersion
  if (!(0 <= min && min <= current && current <= max && max <= 0xff)) {
    yield `invalid applicationVersion: not 0 <= min <= current <= max <= 255`
  }
}
