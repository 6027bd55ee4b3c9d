import type {
  Application,
  LeaveReason,
  MessageInfo,
  MessageKind,
  WarningCode,
} from './core/application.ts'
import type { Member } from './core/members/member.ts'
import { EventQueue } from './event-queue.ts'
import type { MemberlistOptions } from './options.ts'
import { WarningLimiter } from './warning-limiter.ts'
import { MAX_META_BYTES, MAX_USER_BYTES } from './wire/constants.ts'

/** Application state that two members exchange in a state sync: at a join, and periodically. */
export interface SharedState {
  /** Returns this member's state; keep it small. `join` is true if the sync is part of a join. */
  readonly local: (join: boolean) => Uint8Array
  readonly merge: (bytes: Uint8Array, join: boolean) => void
}

export interface MemberlistEvents {
  /** A member joined or came back. Membership events are never about this member. */
  readonly join: [member: Member]
  /**
   * A member is gone. The reason is `dead` if it stopped responding and may come back, or `left` if
   * it announced its departure.
   */
  readonly leave: [member: Member, reason: LeaveReason]
  /** A member's metadata changed. */
  readonly update: [member: Member]
  /** A second node uses a member's name, and is ignored. */
  readonly conflict: [member: Member, other: Member]
  /** The local health score changed: 0 is healthy, and 7 is the default maximum. */
  readonly health: [score: number]
  /** A member acknowledged a direct probe. */
  readonly ping: [member: Member, roundTripMs: number, payload: Uint8Array]
  /** A message arrived. `from` is undefined if the sender cannot be identified. */
  readonly message: [bytes: Buffer, from: Member | undefined, kind: MessageKind]
  /** A non-fatal problem. Each code is emitted at most once in 10 s. */
  readonly warn: [text: string, code: WarningCode]
}

type Emit = <Name extends keyof MemberlistEvents>(
  name: Name,
  ...values: MemberlistEvents[Name]
) => void

const NOTHING = Buffer.alloc(0)

/**
 * Isolates the core from application code: it catches the exceptions of callbacks, and queues
 * events for listeners.
 */
export class ApplicationAdapter implements Application {
  shared: SharedState | undefined
  droppedMessages = 0
  readonly #options: MemberlistOptions
  readonly #emit: Emit
  readonly #events = new EventQueue()
  readonly #warnings: WarningLimiter

  constructor(options: MemberlistOptions, emit: Emit) {
    this.#options = options
    this.#emit = emit
    this.#warnings = new WarningLimiter((text, code) => this.#enqueue('warn', text, code))
  }

  /** Whether packets should be dropped, because the listeners are far behind. */
  get isOverrun(): boolean {
    if (!this.#events.isFull) return false
    this.onWarning('OVERLOAD', 'event listeners are too slow; dropping packets')
    return true
  }

  close(): void {
    this.#events.close()
  }

  ackPayload(): Uint8Array {
    const { ackPayload } = this.#options
    return ackPayload === undefined
      ? NOTHING
      : this.#bytes('ackPayload', MAX_META_BYTES, ackPayload)
  }

  localState(join: boolean): Uint8Array {
    const { shared } = this
    if (shared === undefined) return NOTHING
    return this.#bytes('shareState local', MAX_USER_BYTES, () => shared.local(join))
  }

  mergeState(bytes: Buffer, join: boolean): void {
    const { shared } = this
    if (shared === undefined) return
    this.#callSafely('shareState merge', () => shared.merge(bytes, join), undefined)
  }

  accepts(member: Member): boolean {
    const { acceptsMember } = this.#options
    return (
      acceptsMember === undefined ||
      this.#callSafely('acceptsMember', () => acceptsMember(member), false)
    )
  }

  acceptsMerge(members: readonly Member[]): boolean {
    const { acceptsMerge } = this.#options
    return (
      acceptsMerge === undefined ||
      this.#callSafely('acceptsMerge', () => acceptsMerge(members), false)
    )
  }

  get isRestartOf(): Application['isRestartOf'] {
    const { isRestartOf } = this.#options
    return (
      isRestartOf &&
      ((known, found) => this.#callSafely('isRestartOf', () => isRestartOf(known, found), false))
    )
  }

  onJoin(member: Member): void {
    this.#enqueue('join', member)
  }

  onLeave(member: Member, reason: LeaveReason): void {
    this.#enqueue('leave', member, reason)
  }

  onUpdate(member: Member): void {
    this.#enqueue('update', member)
  }

  onConflict(member: Member, other: Member): void {
    this.#enqueue('conflict', member, other)
  }

  onHealth(score: number): void {
    this.#enqueue('health', score)
  }

  onPing(member: Member, roundTripMs: number, payload: Uint8Array): void {
    this.#enqueue('ping', member, roundTripMs, payload)
  }

  onMessage(bytes: Buffer, { from, kind }: MessageInfo): void {
    const hasRoom = this.#events.addMessage(
      () => this.#run('message', bytes, from, kind),
      bytes.length,
    )
    if (hasRoom) return
    this.droppedMessages++
    this.onWarning('OVERLOAD', 'messages arrive faster than they are handled; dropping some')
  }

  onWarning(code: WarningCode, text: string): void {
    this.#warnings.add(code, text)
  }

  #enqueue<Name extends keyof MemberlistEvents>(
    name: Name,
    ...values: MemberlistEvents[Name]
  ): void {
    this.#events.add(() => this.#run(name, ...values))
  }

  #run<Name extends keyof MemberlistEvents>(name: Name, ...values: MemberlistEvents[Name]): void {
    try {
      this.#emit(name, ...values)
    } catch (error) {
      // Reporting the failure of a `warn` listener would call it again.
      if (name !== 'warn') this.#warnOfThrown(`a listener of "${name}"`, error)
    }
  }

  #bytes(what: string, max: number, run: () => Uint8Array): Uint8Array {
    const bytes = this.#callSafely(what, run, NOTHING)
    if (bytes.length <= max) return bytes
    this.onWarning('CALLBACK', `${what} returned ${bytes.length} bytes > ${max}; none are sent`)
    return NOTHING
  }

  #callSafely<T>(what: string, run: () => T, fallback: T): T {
    try {
      return run()
    } catch (error) {
      this.#warnOfThrown(what, error)
      return fallback
    }
  }

  #warnOfThrown(what: string, error: unknown): void {
    this.onWarning(
      'CALLBACK',
      `${what} threw: ${error instanceof Error ? error.stack : String(error)}`,
    )
  }
}
