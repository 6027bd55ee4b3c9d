import type {
  Application,
  LeaveReason,
  MessageInfo,
  MessageKind,
  WarningCode,
} from './core/application.ts'
import type { Member } from './core/members/member.ts'
import { Deliveries } from './deliveries.ts'
import type { MemberlistOptions } from './options.ts'
import { Warnings } from './warnings.ts'
import { MAX_META_BYTES, MAX_USER_BYTES } from './wire/constants.ts'

/** What members share whenever two of them compare their tables, at joining and now and then. */
export interface SharedState {
  /** What this member tells; keep it small. `join` is whether one of the two is just joining. */
  readonly local: (join: boolean) => Uint8Array
  readonly merge: (bytes: Uint8Array, join: boolean) => void
}

export interface MemberlistEvents {
  /** A member came, or is back. Events are about others, never about this member itself. */
  readonly join: [member: Member]
  /** `dead` if it stopped answering; it may come back. `left` if it said so. */
  readonly leave: [member: Member, reason: LeaveReason]
  /** A member says something else about itself. */
  readonly update: [member: Member]
  /** A second node uses a member's name, and is ignored. */
  readonly conflict: [member: Member, other: Member]
  /** How slow this process finds itself: 0 is well, 7 very slow. */
  readonly health: [score: number]
  /** A member answered a probe. */
  readonly ping: [member: Member, roundTripMs: number, payload: Uint8Array]
  /** Somebody sent a message; `from` is undefined where that can't be told. */
  readonly message: [bytes: Buffer, from: Member | undefined, kind: MessageKind]
  /** Something is wrong that needs no answer. Of each code one is told in 10 s. */
  readonly warn: [text: string, code: WarningCode]
}

type Emit = <Name extends keyof MemberlistEvents>(
  name: Name,
  ...values: MemberlistEvents[Name]
) => void

const NOTHING = Buffer.alloc(0)

/** The program as the core sees it: its functions can't throw, and its listeners can't hold up the core. */
export class Program implements Application {
  shared: SharedState | undefined
  droppedMessages = 0
  readonly #options: MemberlistOptions
  readonly #emit: Emit
  readonly #deliveries = new Deliveries()
  readonly #warnings: Warnings

  constructor(options: MemberlistOptions, emit: Emit) {
    this.#options = options
    this.#emit = emit
    this.#warnings = new Warnings((text, code) => this.#tell('warn', text, code))
  }

  /** Whether packets should be dropped, since its listeners are far behind. */
  get isOverrun(): boolean {
    if (!this.#deliveries.isFull) return false
    this.onWarning('OVERLOAD', 'event listeners are too slow; dropping packets')
    return true
  }

  close(): void {
    this.#deliveries.close()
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
    this.#ask('shareState merge', () => shared.merge(bytes, join), undefined)
  }

  accepts(member: Member): boolean {
    const { acceptsMember } = this.#options
    return (
      acceptsMember === undefined || this.#ask('acceptsMember', () => acceptsMember(member), false)
    )
  }

  acceptsMerge(members: readonly Member[]): boolean {
    const { acceptsMerge } = this.#options
    return (
      acceptsMerge === undefined || this.#ask('acceptsMerge', () => acceptsMerge(members), false)
    )
  }

  get isRestartOf(): Application['isRestartOf'] {
    const { isRestartOf } = this.#options
    return (
      isRestartOf &&
      ((known, found) => this.#ask('isRestartOf', () => isRestartOf(known, found), false))
    )
  }

  onJoin(member: Member): void {
    this.#tell('join', member)
  }

  onLeave(member: Member, reason: LeaveReason): void {
    this.#tell('leave', member, reason)
  }

  onUpdate(member: Member): void {
    this.#tell('update', member)
  }

  onConflict(member: Member, other: Member): void {
    this.#tell('conflict', member, other)
  }

  onHealth(score: number): void {
    this.#tell('health', score)
  }

  onPing(member: Member, roundTripMs: number, payload: Uint8Array): void {
    this.#tell('ping', member, roundTripMs, payload)
  }

  onMessage(bytes: Buffer, { from, kind }: MessageInfo): void {
    const hasRoom = this.#deliveries.addMessage(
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

  #tell<Name extends keyof MemberlistEvents>(name: Name, ...values: MemberlistEvents[Name]): void {
    this.#deliveries.add(() => this.#run(name, ...values))
  }

  #run<Name extends keyof MemberlistEvents>(name: Name, ...values: MemberlistEvents[Name]): void {
    try {
      this.#emit(name, ...values)
    } catch (error) {
      // A listener for warnings that throws can't be told so.
      if (name !== 'warn') this.#warnOfThrown(`a listener of "${name}"`, error)
    }
  }

  #bytes(what: string, most: number, run: () => Uint8Array): Uint8Array {
    const bytes = this.#ask(what, run, NOTHING)
    if (bytes.length <= most) return bytes
    this.onWarning('CALLBACK', `${what} returned ${bytes.length} bytes > ${most}; none are sent`)
    return NOTHING
  }

  #ask<T>(what: string, run: () => T, otherwise: T): T {
    try {
      return run()
    } catch (error) {
      this.#warnOfThrown(what, error)
      return otherwise
    }
  }

  #warnOfThrown(what: string, error: unknown): void {
    this.onWarning(
      'CALLBACK',
      `${what} threw: ${error instanceof Error ? error.stack : String(error)}`,
    )
  }
}
