import { randomBytes } from 'node:crypto'
import { EventEmitter } from 'node:events'

import { formatAddress, formatEndpoint, parseAddress } from './core/address.ts'
import type { WarningCode } from './core/application.ts'
import { Core } from './core/core.ts'
import type { Counters } from './core/counters.ts'
import type { Member, MemberRecord } from './core/members/member.ts'
import type { JoinResult } from './core/streams/joiner.ts'
import { parseTarget } from './core/streams/target.ts'
import { MemberlistError } from './errors.ts'
import { refuseExtraArgument } from './extra-arguments.ts'
import { findPrivateAddress, isPublicAddress, listenedAddresses } from './node/interfaces.ts'
import { nodeClock } from './node/node-clock.ts'
import { type Receiver, Sockets } from './node/sockets.ts'
import { type MemberlistOptions, type ResolvedOptions, resolveOptions } from './options.ts'
import {
  type MemberlistEvents,
  ApplicationAdapter,
  type SharedState,
} from './application-adapter.ts'
import { MAX_META_BYTES } from './wire/constants.ts'
import { MAX_SUBJECT_BYTES } from './core/spreading/epidemic.ts'
import { plainMs, type TemporalDuration } from './duration.ts'
import { Keyring } from './wire/layers/keyring.ts'

const RUN_ID_BYTES = 6
const DEFAULT_TIMEOUT_MS = 5_000

/** A member, or its name. */
export type MemberOrName = string | { readonly name: string }

/** A member's counters and current state. */
export interface MemberlistStats extends Readonly<Counters> {
  /** Alive and suspected members, including this one. */
  readonly members: number
  /** The local health score; 0 is healthy. */
  readonly healthScore: number
  /** Membership updates and broadcasts that are queued for gossip. */
  readonly waitingBroadcasts: number
  readonly droppedMessages: number
}

export interface BroadcastOptions {
  /** A key of up to 255 bytes. This member's older broadcasts with the same key may be dropped. */
  readonly replaces?: string
}

export interface TimeoutOptions {
  /** How long to wait, in milliseconds; 5,000 by default. */
  readonly timeoutMs?: number | TemporalDuration
}

/** One member of a cluster, with its view of the others. It runs from `create` until `close`. */
export class Memberlist extends EventEmitter<MemberlistEvents> implements AsyncDisposable {
  /** The encryption keys. See {@link Keyring} for how to rotate them. */
  readonly keyring: Keyring
  readonly #meta: () => Uint8Array
  readonly #sockets: Sockets
  readonly #application: ApplicationAdapter
  readonly #core: Core
  #closing: Promise<void> | undefined

  private constructor(options: MemberlistOptions, resolved: ResolvedOptions, sockets: Sockets) {
    super()
    this.keyring = new Keyring(options.keys)
    this.#meta = (): Uint8Array => checkedMeta(options.meta?.() ?? new Uint8Array())
    this.#sockets = sockets
    this.#application = new ApplicationAdapter(options, (name, ...values) => {
      // The compiler cannot correlate the types of `name` and `values`.
      const hasListeners = this.emit(name, ...(values as never))
      if (!hasListeners && name === 'warn')
        warnIfUnencrypted(...(values as MemberlistEvents['warn']))
    })
    const { timing, name, rejoinIntervalMs, seeds, applicationVersion, allowed } = resolved
    const { address, port } = advertisedEndpoint(options, resolved, sockets.port)
    this.#core = new Core({
      settings: {
        ...timing,
        name,
        addr: parseAddress(address)!,
        port,
        // Higher than in any earlier run, so that other members accept it without a refutation.
        firstIncarnation: Math.floor(Date.now() / 1_000),
        applicationVersion,
        allowed,
        maxMembers: resolved.maxMembers,
        rejoinIntervalMs,
        seeds,
      },
      clock: nodeClock,
      random: Math.random,
      network: sockets,
      envelope: {
        label: resolved.label,
        isStripped: options.skipInboundLabelCheck ?? false,
        keyring: this.keyring,
        compresses: options.compression ?? true,
        verifyIncoming: options.verifyIncoming ?? true,
        verifyOutgoing: options.verifyOutgoing ?? true,
      },
      application: this.#application,
      meta: this.#meta(),
      runId: randomBytes(RUN_ID_BYTES),
    })
    const receiver: Receiver = {
      receivePacket: (packet, from) => {
        if (!this.#application.isOverrun) this.#core.receivePacket(packet, from)
      },
      accept: (stream, from) => this.#core.accept(stream, from),
    }
    sockets.start(receiver, ({ message }) => this.#application.onWarning('SOCKET', message))
    const bound = formatAddress(parseAddress(resolved.bind.address)!)!
    const open = [address, ...listenedAddresses(bound)].find(isPublicAddress)
    if (this.keyring.isEmpty && open !== undefined) {
      const text = `${open} is public and no encryption keys are set: anyone can read and modify the member list`
      this.#application.onWarning('NO_ENCRYPTION', text)
    }
  }

  /**
   * Starts a member, as a cluster of one.
   *
   * @throws {MemberlistError} `ERR_OPTION`, `ERR_KEY`, `ERR_TOO_BIG` for meta, `ERR_BIND`
   */
  static async create(options: MemberlistOptions = {}): Promise<Memberlist> {
    refuseExtraArgument(
      'Memberlist.create(options)',
      arguments,
      1,
      'to join a cluster, call join()',
    )
    const resolved = resolveOptions(options)
    const sockets = await Sockets.open(resolved.bind.address, resolved.bind.port)
    try {
      return new Memberlist(options, resolved, sockets)
    } catch (error) {
      await sockets.close()
      throw error
    }
  }

  /** This member as the others see it. */
  get self(): Member {
    return this.#core.self.toMember()
  }

  /** The advertised address, as `host:port`. Other members can join it. */
  get address(): string {
    const { address, port } = this.#core.self
    return formatEndpoint(address, port)
  }

  /**
   * The local health score. 0 is healthy; with a higher score, this member waits longer before
   * suspecting others.
   */
  get healthScore(): number {
    return this.#core.healthScore
  }

  /** The maximum size of a `broadcast` payload and its `replaces` key together. */
  get maxBroadcastBytes(): number {
    return this.#core.maxBroadcastBytes
  }

  /**
   * Alive and suspected members, including this one. With `gone`, also those that recently died or
   * left.
   */
  members(which: { readonly gone?: boolean } = {}): Member[] {
    const records = [...this.#core.members.all()]
    return records
      .filter(({ isGone }) => which.gone === true || !isGone)
      .map((record) => record.toMember())
  }

  /** Finds a member by name, even if it recently died or left. */
  member(name: string): Member | undefined {
    return this.#core.members.get(name)?.toMember()
  }

  /**
   * Joins the clusters of these members. Unreachable targets are retried in the background, unless
   * `rejoin` is `false`.
   *
   * @param targets `host`, `host:port` or `[IPv6]:port`; every address of a host name is joined
   * @throws {MemberlistError} `ERR_JOIN` when none could be joined, apart from this member itself,
   *   or when they know this member's name at another address; `ERR_CLOSED` after `leave`
   */
  async join(targets: readonly string[]): Promise<JoinResult> {
    this.#checkOpen()
    if (this.#core.self.state === 'left') {
      throw new MemberlistError(
        'ERR_CLOSED',
        'this member has left; create a new one to join again',
      )
    }
    if (!Array.isArray(targets)) {
      throw new MemberlistError('ERR_ARGUMENT', 'join takes a list, such as ["10.0.0.6:7946"]')
    }
    for (const target of targets) {
      if (parseTarget(target, 1) !== undefined) continue
      const text = `${JSON.stringify(target)} is not a valid address; expected host, host:port or [IPv6]:port`
      throw new MemberlistError('ERR_ARGUMENT', text)
    }
    const result = await new Promise<JoinResult>((resolve) => this.#core.join(targets, resolve))
    if (result.contacted > 0 || result.failed.length === 0) return result
    const errors = result.failed.map(({ error }) => error)
    const texts = errors.map(({ message }) => message).join('; ')
    throw new MemberlistError('ERR_JOIN', `failed to join any member: ${texts}`, errors)
  }

  /**
   * Sends a message that each member receives once and relays. It arrives within a second or two,
   * but misses about one member in a few thousand, so also put essential data in `shareState`. Go
   * members receive it, but do not relay it.
   *
   * @param bytes at most `maxBroadcastBytes`; copied
   * @throws {MemberlistError} `ERR_TOO_BIG`
   */
  broadcast(bytes: Uint8Array, options: BroadcastOptions = {}): void {
    this.#checkOpen()
    const { replaces = '' } = options
    if (Buffer.byteLength(replaces) > MAX_SUBJECT_BYTES) {
      throw new MemberlistError(
        'ERR_ARGUMENT',
        `replaces is longer than ${MAX_SUBJECT_BYTES} bytes`,
      )
    }
    this.#core.broadcast(bytes, replaces)
  }

  /**
   * Sends a message to a few random members, some of them several times, as Go's memberlist does.
   *
   * @throws {MemberlistError} `ERR_TOO_BIG`
   */
  broadcastOnce(bytes: Uint8Array): void {
    this.#checkOpen()
    this.#core.broadcastOnce(bytes)
  }

  /**
   * Sends a UDP packet to one member. It may be lost, especially if it exceeds about 1,300 bytes.
   *
   * @throws {MemberlistError} `ERR_UNKNOWN_MEMBER`, `ERR_TOO_BIG`
   */
  sendBestEffort(to: MemberOrName, bytes: Uint8Array): void {
    this.#core.sendPacket(this.#find(to), bytes)
  }

  /**
   * Sends up to 20 MiB to one member over a new TCP connection. Resolves when the member has
   * received it.
   *
   * @throws {MemberlistError} `ERR_UNKNOWN_MEMBER`, `ERR_TOO_BIG`, `ERR_CONNECTION`, `ERR_TIMEOUT`
   */
  async sendReliable(to: MemberOrName, bytes: Uint8Array): Promise<void> {
    const member = this.#find(to)
    await new Promise<void>((resolve, reject) => {
      this.#core.sendStream(member, bytes, (error) =>
        error === undefined ? resolve() : reject(error),
      )
    })
  }

  /** Sets the application state that is exchanged in every state sync. */
  shareState(state: SharedState): void {
    this.#application.shared = state
  }

  /**
   * Calls the `meta` option again, broadcasts the result, and waits for the broadcast. After
   * `leave` nothing is sent.
   *
   * @throws {MemberlistError} `ERR_TOO_BIG`, `ERR_TIMEOUT`
   */
  async updateMeta(options: TimeoutOptions = {}): Promise<void> {
    this.#checkOpen()
    const timeoutMs = plainMs('timeoutMs', options.timeoutMs) ?? DEFAULT_TIMEOUT_MS
    const meta = this.#meta()
    // An `alive` message would bring this member back.
    if (this.#core.self.state === 'left') return
    await withTimeout(timeoutMs, 'the broadcast did not complete', (done) =>
      this.#core.updateMeta(meta, done),
    )
  }

  /**
   * Pings a member once, and returns the round-trip time in milliseconds.
   *
   * @throws {MemberlistError} `ERR_UNKNOWN_MEMBER`, `ERR_TIMEOUT`
   */
  async ping(to: MemberOrName): Promise<number> {
    const member = this.#find(to)
    const roundTripMs = await new Promise<number | undefined>((resolve) => {
      this.#core.ping(member, resolve)
    })
    if (roundTripMs !== undefined) return roundTripMs
    throw new MemberlistError('ERR_TIMEOUT', `${member.name} did not respond`)
  }

  /**
   * Announces that this member is leaving, so that the others need not detect a failure. Call
   * `close` afterwards.
   *
   * @throws {MemberlistError} `ERR_TIMEOUT`
   */
  async leave(options: TimeoutOptions = {}): Promise<void> {
    this.#checkOpen()
    const timeoutMs = plainMs('timeoutMs', options.timeoutMs) ?? DEFAULT_TIMEOUT_MS
    await withTimeout(timeoutMs, 'the broadcast did not complete', (done) => this.#core.leave(done))
  }

  /**
   * Returns the member's counters and current state. It is cheap enough to call for every metrics
   * scrape.
   */
  stats(): MemberlistStats {
    return {
      ...this.#core.counters,
      members: this.members().length,
      healthScore: this.#core.healthScore,
      waitingBroadcasts: this.#core.waitingBroadcasts,
      droppedMessages: this.#application.droppedMessages,
    }
  }

  /**
   * Stops this member immediately. Without an earlier `leave`, the others see a failure. No events
   * are emitted afterwards.
   */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  async #shutDown(): Promise<void> {
    // In order: stop sending and fail pending requests, stop receiving, stop emitting events.
    this.#core.close()
    await this.#sockets.close()
    this.#application.close()
  }

  /** Calls `leave` and then `close`, at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#closing !== undefined) return this.#closing
    // If the announcement times out, the others detect a failure instead.
    await this.leave().catch(() => {})
    await this.close()
  }

  #find(member: MemberOrName): MemberRecord {
    this.#checkOpen()
    const name = typeof member === 'string' ? member : member.name
    const found = this.#core.members.get(name)
    if (found !== undefined) return found
    throw new MemberlistError('ERR_UNKNOWN_MEMBER', `unknown member ${JSON.stringify(name)}`)
  }

  #checkOpen(): void {
    if (this.#closing !== undefined)
      throw new MemberlistError('ERR_CLOSED', 'this member was closed')
  }
}

/** The missing-encryption warning must appear even if the application has no `warn` listener. */
function warnIfUnencrypted(text: string, code: WarningCode): void {
  if (code === 'NO_ENCRYPTION') process.emitWarning(text, { type: 'MemberlistWarning', code })
}

function checkedMeta(meta: Uint8Array): Uint8Array {
  if (meta.length <= MAX_META_BYTES) return meta
  throw new MemberlistError('ERR_TOO_BIG', `meta of ${meta.length} bytes > ${MAX_META_BYTES}`)
}

function advertisedEndpoint(
  { advertise }: MemberlistOptions,
  { bind }: ResolvedOptions,
  boundPort: number,
): { readonly address: string; readonly port: number } {
  if (advertise !== undefined)
    return { address: advertise.address, port: advertise.port ?? boundPort }
  const bound = formatAddress(parseAddress(bind.address)!)!
  if (bound !== '0.0.0.0' && bound !== '::') return { address: bound, port: boundPort }
  const address = findPrivateAddress(bound === '::')
  if (address !== undefined) return { address, port: boundPort }
  const text =
    'no private IP address found; set "advertise" to an address that other members can reach'
  throw new MemberlistError('ERR_OPTION', text)
}

/** Waits for a callback, with a timeout. */
async function withTimeout(
  timeoutMs: number,
  problem: string,
  start: (done: () => void) => void,
): Promise<void> {
  let timeout: NodeJS.Timeout | undefined
  try {
    await new Promise<void>((resolve, reject) => {
      timeout = setTimeout(() => {
        reject(new MemberlistError('ERR_TIMEOUT', `${problem} within ${timeoutMs} ms`))
      }, timeoutMs)
      start(resolve)
    })
  } finally {
    clearTimeout(timeout)
  }
}
