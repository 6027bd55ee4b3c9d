import { randomBytes } from 'node:crypto'
import { hostname } from 'node:os'

import { AddressRange, parseAddress } from './core/address.ts'
import type { Member } from './core/members/member.ts'
import type { Timing } from './core/settings.ts'
import { parseTarget } from './core/streams/target.ts'
import { plainMs, type TemporalDuration } from './duration.ts'
import { MemberlistError } from './errors.ts'
import { lan } from './presets.ts'
import { DEFAULT_PORT, MAX_LABEL_BYTES } from './wire/constants.ts'

const MAX_NAME_BYTES = 255
const DAY_MS = 86_400_000

type GivenTiming = {
  readonly [Name in keyof Timing]?:
    | Timing[Name]
    | (Name extends `${string}Ms` ? TemporalDuration : never)
}

export interface MemberlistOptions extends GivenTiming {
  /**
   * This member's name, which must be unique in the cluster. A restarted node should use a new
   * name, because the old one stays taken until its failure is detected. By default the host name
   * with a random suffix.
   */
  readonly name?: string
  /** The UDP and TCP listen address; 0.0.0.0 and port 7946 by default. Port 0 picks a free port. */
  readonly bind?: { readonly address?: string; readonly port?: number }
  /** The address that other members use, if it differs from `bind`. */
  readonly advertise?: { readonly address: string; readonly port?: number }
  /** Returns this member's metadata, up to 512 bytes. Called at the start and by `updateMeta`. */
  readonly meta?: () => Uint8Array
  /**
   * Encryption keys of 16, 24 or 32 bytes. The first encrypts, and all decrypt. Without keys,
   * traffic is not encrypted.
   */
  readonly keys?: readonly Uint8Array[]
  /**
   * The cluster's label, of up to 255 bytes. Members accept only traffic with the same label. It
   * separates clusters, but is not a secret.
   */
  readonly label?: string
  /** Set this if a proxy strips the label from inbound traffic. */
  readonly skipInboundLabelCheck?: boolean
  readonly compression?: boolean
  /** `false` also accepts unencrypted messages, for enabling encryption in a running cluster. */
  readonly verifyIncoming?: boolean
  /**
   * `false` sends unencrypted messages even with keys, for enabling encryption in a running
   * cluster.
   */
  readonly verifyOutgoing?: boolean
  /** CIDR ranges, such as `10.0.0.0/8`, that members must be in. By default all may join. */
  readonly allow?: readonly string[]
  /** The maximum number of members; additional ones are ignored. */
  readonly maxMembers?: number
  /**
   * Rejoins periodically, so that a network partition heals. Dead members, `seeds` and the targets
   * of `join` are retried every `everyMs`. An address that a member once had is rejoined only if
   * the cluster there has a known member. `false` never rejoins, as in Go.
   */
  readonly rejoin?:
    | { readonly seeds?: readonly string[]; readonly everyMs?: number | TemporalDuration }
    | false
  /**
   * Whether `found`, which a rejoin met, is the member `known` after a restart under another name.
   * Without this function, a seed that has no other members is assumed to have restarted.
   */
  readonly isRestartOf?: (known: Member, found: Member) => boolean
  /**
   * Versions of the application's metadata, messages and state. A member with an incompatible
   * version cannot join.
   */
  readonly applicationVersion?: {
    readonly min: number
    readonly max: number
    readonly current: number
  }
  /** Whether to admit a member. Called when it joins, and for each of its updates. */
  readonly acceptsMember?: (member: Member) => boolean
  /**
   * Whether to merge with another cluster. Called on both sides of a join, with the other side's
   * members.
   */
  readonly acceptsMerge?: (members: readonly Member[]) => boolean
  /**
   * The payload that this member sends with the ack of each probe. The probing member receives it
   * in its `ping` event.
   */
  readonly ackPayload?: () => Uint8Array
}

type Range = readonly [min: number, max: number]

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

/** @throws {MemberlistError} `ERR_OPTION`, listing the invalid options */
export function resolveOptions(given: MemberlistOptions): ResolvedOptions {
  if (Object.prototype.toString.call(given) !== '[object Object]')
    throw new MemberlistError('ERR_OPTION', 'the options must be an object, such as { name, bind }')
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
    rejoinIntervalMs: plainMs('rejoin.everyMs', rejoin.everyMs) ?? 30_000,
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
    Object.entries(given)
      .filter(([name, value]) => names.includes(name) && value !== undefined)
      .map(([name, value]) => [name, plainMs(name, value)]),
  )
}

function* problemsOfKind(given: MemberlistOptions): Iterable<string> {
  for (const [name, value] of Object.entries(given) as [string, unknown][]) {
    if (value === undefined) continue
    const range = (TIMING as Readonly<Record<string, Range>>)[name]
    const kind = (OTHERS as Readonly<Record<string, string>>)[name]
    if (range !== undefined)
      yield* problemsOfNumber(name, name.endsWith('Ms') ? plainMs(name, value) : value, range)
    else if (kind === undefined)
      yield `unknown option ${name}: the options are ${Object.keys({ ...OTHERS, ...TIMING }).join(', ')}`
    else if (value === null || (typeof value !== kind && !(name === 'rejoin' && value === false))) {
      yield `invalid ${name}: expected a ${kind}`
    } else if (value instanceof Promise) yield `invalid ${name}: it is a Promise; await it`
  }
}

function* problemsOfNumber(name: string, value: unknown, [min, max]: Range): Iterable<string> {
  if (!Number.isInteger(value) || (value as number) < min || (value as number) > max) {
    yield `invalid ${name}: ${String(value)} is not an integer from ${min} to ${max}`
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
