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
import { findPrivateAddress, isPublicAddress, listenedAddresses } from './node/interfaces.ts'
import { nodeClock } from './node/node-clock.ts'
import { type Receiver, Sockets } from './node/sockets.ts'
import { type MemberlistOptions, type ResolvedOptions, resolveOptions } from './options.ts'
import { type MemberlistEvents, Program, type SharedState } from './program.ts'
import { MAX_META_BYTES } from './wire/constants.ts'
import { MAX_SUBJECT_BYTES } from './core/spreading/epidemic.ts'
import { Keyring } from './wire/layers/keyring.ts'

const RUN_ID_BYTES = 6
const DEFAULT_TIMEOUT_MS = 5_000

/** A member, or its name. */
export type MemberOrName = string | { readonly name: string }

/** What a member counted since it started, and how it is now. */
export interface MemberlistStats extends Readonly<Counters> {
  /** Alive and suspected ones, this one included. */
  readonly members: number
  /** 0 is well. */
  readonly healthScore: number
  /** Changes and broadcasts that are still being passed on. */
  readonly waitingBroadcasts: number
  readonly droppedMessages: number
}

export interface BroadcastOptions {
  /** What it is about, up to 255 bytes. An older broadcast of this member about the same needn't arrive any more. */
  readonly replaces?: string
}

export interface TimeoutOptions {
  /** 5,000 by default. */
  readonly timeoutMs?: number
}

/** One member of a cluster, and what it knows of the others. What you hold is running, until it is closed. */
export class Memberlist extends EventEmitter<MemberlistEvents> implements AsyncDisposable {
  /** The keys now in use; change them as its description says. */
  readonly keyring: Keyring
  readonly #meta: () => Uint8Array
  readonly #sockets: Sockets
  readonly #program: Program
  readonly #core: Core
  #closing: Promise<void> | undefined

  private constructor(options: MemberlistOptions, resolved: ResolvedOptions, sockets: Sockets) {
    super()
    this.keyring = new Keyring(options.keys)
    this.#meta = (): Uint8Array => checkedMeta(options.meta?.() ?? new Uint8Array())
    this.#sockets = sockets
    this.#program = new Program(options, (name, ...values) => {
      // The compiler can't see that name and values belong together.
      const isHeard = this.emit(name, ...(values as never))
      if (!isHeard && name === 'warn') warnOfOpenDoor(...(values as MemberlistEvents['warn']))
    })
    const { timing, name, rejoinIntervalMs, seeds, applicationVersion, allowed } = resolved
    const { address, port } = advertisedEndpoint(options, resolved, sockets.port)
    this.#core = new Core({
      settings: {
        ...timing,
        name,
        addr: parseAddress(address)!,
        port,
        // Higher than when it ran before, so that others believe it at once.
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
      application: this.#program,
      meta: this.#meta(),
      runId: randomBytes(RUN_ID_BYTES),
    })
    const receiver: Receiver = {
      receivePacket: (packet, from) => {
        if (!this.#program.isOverrun) this.#core.receivePacket(packet, from)
      },
      accept: (stream, from) => this.#core.accept(stream, from),
    }
    sockets.start(receiver, ({ message }) => this.#program.onWarning('SOCKET', message))
    const bound = formatAddress(parseAddress(resolved.bind.address)!)!
    const open = [address, ...listenedAddresses(bound)].find(isPublicAddress)
    if (this.keyring.isEmpty && open !== undefined) {
      const text = `${open} is public and no encryption keys are set: anyone can read and modify the member list`
      this.#program.onWarning('NO_ENCRYPTION', text)
    }
  }

  /**
   * Starts a member. It is alone until it joins others or is joined.
   *
   * @throws {MemberlistError} `ERR_OPTION`, `ERR_KEY`, `ERR_TOO_BIG` for meta, `ERR_BIND`
   */
  static async create(options: MemberlistOptions = {}): Promise<Memberlist> {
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

  /** Where others can join this member, as `host:port`. */
  get address(): string {
    const { address, port } = this.#core.self
    return formatEndpoint(address, port)
  }

  /** How slow this process finds itself, from 0, which is well. Higher means that it blames others later. */
  get healthScore(): number {
    return this.#core.healthScore
  }

  /** How many bytes `broadcast` takes, less those of `replaces`. */
  get maxBroadcastBytes(): number {
    return this.#core.maxBroadcastBytes
  }

  /** Alive and suspected members, this one included. With `gone`, also those that died or left lately. */
  members(which: { readonly gone?: boolean } = {}): Member[] {
    const records = [...this.#core.members.all()]
    return records
      .filter(({ isGone }) => which.gone === true || !isGone)
      .map((record) => record.toMember())
  }

  /** Also one that died or left lately; `undefined` if there is none of that name. */
  member(name: string): Member | undefined {
    return this.#core.members.get(name)?.toMember()
  }

  /**
   * Joins the clusters that these members are in. What can't be reached now is tried again by itself, unless `rejoin` is
   * `false`.
   *
   * @param targets `host`, `host:port` or `[IPv6]:port`; every address of a host name is joined
   * @throws {MemberlistError} `ERR_JOIN` when none could be joined, apart from this member itself, or when they know
   * this member's name at another address; `ERR_CLOSED` after `leave`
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
   * Sends a message that every member passes on, and gets once. Within a second or two all have it, but for one in some
   * thousand; what nobody may miss belongs into `shareState` too. Members written in Go get it, but don't pass it on.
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
   * Sends a packet to one member. It may get lost, and over some 1,300 bytes more easily.
   *
   * @throws {MemberlistError} `ERR_UNKNOWN_MEMBER`, `ERR_TOO_BIG`
   */
  sendBestEffort(to: MemberOrName, bytes: Uint8Array): void {
    this.#core.sendPacket(this.#find(to), bytes)
  }

  /**
   * Sends up to 20 MiB to one member over a connection of its own. Resolves when the member took them.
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

  /** Shares state with every member that this one compares tables with. */
  shareState(state: SharedState): void {
    this.#program.shared = state
  }

  /**
   * Asks the option `meta` again and tells the others. Resolves when that was passed on. After `leave` nobody is told.
   *
   * @throws {MemberlistError} `ERR_TOO_BIG`, `ERR_TIMEOUT`
   */
  async updateMeta(options: TimeoutOptions = {}): Promise<void> {
    this.#checkOpen()
    const { timeoutMs = DEFAULT_TIMEOUT_MS } = options
    const meta = this.#meta()
    // The others would take it for being back.
    if (this.#core.self.state === 'left') return
    await within(timeoutMs, 'the broadcast did not complete', (done) =>
      this.#core.updateMeta(meta, done),
    )
  }

  /**
   * Pings a member once, and gives the round trip in milliseconds.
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
   * Tells the others that this member goes, so that they needn't find out. Close it afterwards.
   *
   * @throws {MemberlistError} `ERR_TIMEOUT`
   */
  async leave(options: TimeoutOptions = {}): Promise<void> {
    this.#checkOpen()
    const { timeoutMs = DEFAULT_TIMEOUT_MS } = options
    await within(timeoutMs, 'the broadcast did not complete', (done) => this.#core.leave(done))
  }

  /** For metrics; cheap. */
  stats(): MemberlistStats {
    return {
      ...this.#core.counters,
      members: this.members().length,
      healthScore: this.#core.healthScore,
      waitingBroadcasts: this.#core.waitingBroadcasts,
      droppedMessages: this.#program.droppedMessages,
    }
  }

  /** Stops at once, without telling the others: they notice, or were told by `leave`. No event comes after it. */
  close(): Promise<void> {
    return (this.#closing ??= this.#shutDown())
  }

  async #shutDown(): Promise<void> {
    // 1. Nothing is sent any more, and what waits for an answer fails. 2. Nothing is heard. 3. Nothing is told.
    this.#core.close()
    await this.#sockets.close()
    this.#program.close()
  }

  /** Leaves, then closes. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#closing !== undefined) return this.#closing
    // Who can't be told will notice.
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

/** A program that listens to no warnings must hear of this one all the same. */
function warnOfOpenDoor(text: string, code: WarningCode): void {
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

/** Waits for something that calls back, but not for ever. */
async function within(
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
