import type { ChannelName } from '@tsq/protocol'

import type { Clock } from '../../../time/clock.ts'
import { SequenceSet } from '../../../window/sequence-set.ts'
import type { KeyClaim, OtherLogs } from './other-logs.ts'

/** How many claims one request has. */
const MAX_CLAIMS = 1_024
/** Refused claims are repeated after a time that doubles while nothing changes. */
const REPEAT_MS = { first: 25, longest: 400 }

export interface RoundsContext {
  readonly channel: ChannelName
  readonly clock: Clock
  onDefect(error: unknown): void
}

export interface Claimant {
  /** The messages that are held back. */
  readonly blocked: SequenceSet
  /** Undefined if the message waits for something else. */
  claimOf(sequence: number): KeyClaim | undefined
  grant(sequence: number): void
  /** Called when no other log need be asked any more. */
  onIdle(): void
}

/** Asks the other logs about the messages that one log holds back, with one request to each at a time. */
export class Rounds {
  readonly #others: OtherLogs
  readonly #context: RoundsContext
  readonly #claimant: Claimant
  /** The messages that have not been asked about yet. */
  readonly #fresh = new SequenceSet()
  /** The messages of the running round that have not let another log go first since it began. */
  readonly #open = new Set<number>()
  /** The logs that have made a claim since the running round began. */
  readonly #claimants = new Set<number>()
  /** By log, until when it has no key. */
  readonly #idleUntilMs = new Map<number, number>()
  #repeatMs = REPEAT_MS.first
  #repeatAtMs = Infinity
  /** The refused message with which the next repetition begins. */
  #repeatFrom = 0
  #cancelTimer: (() => void) | undefined
  #isRunning = false
  #hasFailed = false
  /** Whether the other logs must be asked even without a claim. */
  #mustAnnounce = false
  #isStopped = false

  constructor(others: OtherLogs, context: RoundsContext, claimant: Claimant) {
    this.#others = others
    this.#context = context
    this.#claimant = claimant
  }

  /** Whether no other log has a key. */
  get areAllIdle(): boolean {
    if (this.#idleUntilMs.size < this.#others.ids.length) return false
    const nowMs = this.#context.clock.now()
    for (const untilMs of this.#idleUntilMs.values()) if (untilMs <= nowMs) return false
    return true
  }

  add(sequence: number): void {
    this.#fresh.add(sequence)
    if (!this.#hasFailed) this.#start()
  }

  /** Tells the other logs that this one is not idle. */
  announce(): void {
    this.#mustAnnounce = true
    if (!this.#hasFailed) this.#start()
  }

  /** Another log has made a claim, so it is not idle, whatever an answer that is on its way says. */
  claimedBy(id: number): void {
    this.#idleUntilMs.delete(id)
    this.#claimants.add(id)
  }

  /** A message has let another log go first, so the answers that it is waiting for no longer hold. */
  yielded(sequence: number): void {
    this.#open.delete(sequence)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelTimer?.()
  }

  #start(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    this.#cancelTimer?.()
    this.#context.clock.soon(() => {
      this.#run()
        .catch((error: unknown) => this.#context.onDefect(error))
        .finally(() => this.#planNext())
    })
  }

  #planNext(): void {
    const { clock } = this.#context
    this.#isRunning = false
    if (this.#isStopped) return
    if ((this.#fresh.count > 0 || this.#mustAnnounce) && !this.#hasFailed) return this.#start()
    if (this.#claimant.blocked.count === 0 && !this.#mustAnnounce) {
      this.#hasFailed = false
      this.#repeatAtMs = Infinity
      return
    }
    if (this.#repeatAtMs === Infinity) this.#repeatIn(REPEAT_MS.first)
    this.#cancelTimer = clock.after(Math.max(this.#repeatAtMs - clock.now(), 0), () => {
      this.#repeatAtMs = 0
      this.#start()
    })
  }

  #repeatIn(ms: number): void {
    this.#repeatMs = Math.min(ms, REPEAT_MS.longest)
    this.#repeatAtMs = this.#context.clock.now() + this.#repeatMs
  }

  async #run(): Promise<void> {
    if (this.#isStopped) return
    const repeats = this.#repeatAtMs <= this.#context.clock.now()
    const claims = new Map<number, KeyClaim>()
    // New claims get at most half of a repetition, so that they cannot crowd out the refused ones.
    this.#takeFresh(claims, repeats ? MAX_CLAIMS / 2 : MAX_CLAIMS)
    const freshCount = claims.size
    if (repeats) this.#takeRefused(claims)
    const isFree = await this.#ask(claims)
    if (this.#isStopped) return
    this.#hasFailed = isFree === undefined
    let isMoving = repeats && this.#repeatFrom > 0
    for (const [at, sequence] of [...claims.keys()].entries()) {
      const isGranted = isFree?.[at] === true && this.#open.has(sequence)
      if (isGranted) this.#claimant.grant(sequence)
      // A key that is newly refused, or free at last, suggests that the other logs are at work.
      isMoving ||= at < freshCount ? !isGranted : isGranted
    }
    if (this.#hasFailed || (repeats && !isMoving)) this.#repeatIn(2 * this.#repeatMs)
    else if (repeats || (isMoving && this.#repeatMs > REPEAT_MS.first))
      this.#repeatIn(REPEAT_MS.first)
    if (this.areAllIdle) this.#claimant.onIdle()
  }

  #takeFresh(claims: Map<number, KeyClaim>, count: number): void {
    for (let left = count; left > 0 && this.#fresh.count > 0; left--) {
      const sequence = this.#fresh.next()
      this.#fresh.delete(sequence)
      this.#addClaim(claims, sequence)
    }
  }

  #takeRefused(claims: Map<number, KeyClaim>): void {
    const { blocked } = this.#claimant
    let next = blocked.next(this.#repeatFrom)
    for (let left = MAX_CLAIMS - claims.size; left > 0 && next < Infinity; left--) {
      this.#fresh.delete(next)
      this.#addClaim(claims, next)
      next = blocked.next(next + 1)
    }
    this.#repeatFrom = next < Infinity ? next : 0
  }

  #addClaim(claims: Map<number, KeyClaim>, sequence: number): void {
    const claim = this.#claimant.claimOf(sequence)
    if (claim !== undefined) claims.set(sequence, claim)
  }

  /** Whether each claim is free in all other logs; undefined if one of them could not tell. */
  async #ask(claims: ReadonlyMap<number, KeyClaim>): Promise<boolean[] | undefined> {
    const { channel, clock } = this.#context
    const others = this.#others
    this.#claimants.clear()
    this.#open.clear()
    const announces = this.#mustAnnounce
    this.#mustAnnounce = false
    if (claims.size === 0 && !announces) return []
    for (const sequence of claims.keys()) this.#open.add(sequence)
    const startMs = clock.now()
    const listed = [...claims.values()]
    const ids = others.ids.filter((id) => (this.#idleUntilMs.get(id) ?? 0) <= startMs)
    const results = await Promise.allSettled(ids.map((id) => others.ask(id, channel, listed)))
    const answers = results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
    if (answers.length < ids.length) {
      this.#mustAnnounce ||= announces
      return undefined
    }
    // A retired log always asks. If two logs took each other for idle, neither would learn of a new key.
    if (others.retiredAtMs === undefined) {
      for (const [at, id] of ids.entries())
        if (!this.#claimants.has(id)) this.#idleUntilMs.set(id, startMs + answers[at]!.idleMs)
    }
    return listed.map((_, at) => answers.every(({ isFree }) => isFree[at] === true))
  }
}
