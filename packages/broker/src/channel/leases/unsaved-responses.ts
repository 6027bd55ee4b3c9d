// Hot: `add` runs for every response to a lease. See docs/dev/workers.md#confirming-a-response.

import type { Clock } from '../../time/clock.ts'
import type { Dispatchable, Turn } from '../../time/turn.ts'
import { DEAD_LETTERING } from '../../window/cells.ts'
import { SequenceSet } from '../../window/sequence-set.ts'
import type { WindowView } from '../../window/window.ts'

/**
 * Every save lists all leases of the channel, so its cost grows with their number. The next save
 * therefore waits one millisecond for every this many leases, which limits the saves to a few
 * percent of a core and 5 MB a second.
 */
const LEASES_PER_MS = 200

export interface SavingLog {
  readonly window: WindowView
  readonly leases: { readonly count: number }
  /** Calls back once the channel's present state is as durable as a publish, or cannot become so. */
  save(done: (isSaved: boolean) => void): void
}

/** What some responses to one log need before they may be confirmed. */
export interface Need {
  /** The number of the save that contains the latest of these responses. */
  save: number
  /**
   * The messages that these responses dead-lettered, and whose dead letters were not stored yet.
   */
  readonly deadLetters: number[]
}

export interface WaitTimes {
  /** After this long, the responses count as unsaved. */
  readonly limitMs: number
  /** How long the save may be put off, so that later responses can share the same save. */
  readonly delayMs: number
}

interface Save {
  readonly number: number
  readonly sequences: SequenceSet
  readonly startMs: number
}

interface Waiter {
  readonly need: Need
  /** The latest time at which this waiter's save should start. */
  readonly dueMs: number
  readonly end: (isSaved: boolean) => void
}

/**
 * The responses to one log's leases that are applied, but that a crash or a failover would undo.
 *
 * Each response is tracked with a single bit. The channel is saved when a holder asks for a
 * confirmation, and that save contains all responses so far. One save runs at a time, so the
 * responses that arrive during a sync or a round trip to NATS share the next save.
 */
export class UnsavedResponses implements Dispatchable {
  isDirty = false
  readonly #log: SavingLog
  readonly #clock: Clock
  readonly #turn: Turn
  /** The messages that have had a response since the latest save began. */
  #open = new SequenceSet()
  /**
   * The saves in progress, oldest first. Only {@link flush} starts a second save while one is
   * running.
   */
  #saving: Save[] = []
  /** The messages that a response has dead-lettered, until their dead letters are stored. */
  readonly #deadLetters = new Set<number>()
  readonly #waiters = new Set<Waiter>()
  /** Whether {@link saveSoon} has been called since the latest save began. */
  #isWanted = false
  #startedCount = 0
  #savedCount = 0
  #restEndMs = -Infinity
  #timer: { readonly atMs: number; readonly cancel: () => void } | undefined

  constructor(log: SavingLog, { clock, turn }: { clock: Clock; turn: Turn }) {
    this.#log = log
    this.#clock = clock
    this.#turn = turn
  }

  /** Notes that the messages of a range, end exclusive, have had a response. */
  add(from: number, to: number, need: Need): void {
    this.#open.addRange(from, to)
    need.save = this.#startedCount + 1
  }

  /** Like {@link add}, for a response that may have made a dead letter. */
  addFailure(sequence: number, need: Need): void {
    this.add(sequence, sequence + 1, need)
    if (this.#log.window.stateOf(sequence) !== DEAD_LETTERING) return
    this.#deadLetters.add(sequence)
    need.deadLetters.push(sequence)
  }

  /** Whether a response to this message can still be undone. */
  has(sequence: number): boolean {
    return this.#saveWith(sequence) > 0 || this.#awaitsDeadLetter(sequence)
  }

  /** Makes `need` wait for the earlier responses to a message. */
  addRepeat(sequence: number, need: Need): void {
    need.save = Math.max(need.save, this.#saveWith(sequence))
    if (this.#awaitsDeadLetter(sequence)) need.deadLetters.push(sequence)
  }

  /**
   * The number of the unfinished save that contains the latest response to a message; 0 if there is
   * no such save.
   */
  #saveWith(sequence: number): number {
    if (this.#open.has(sequence)) return this.#startedCount + 1
    return this.#saving.findLast(({ sequences }) => sequences.has(sequence))?.number ?? 0
  }

  /**
   * Whether the message's dead letter is not stored yet. Until it is, a checkpoint lists the
   * message as pending, so a save does not make the response durable.
   */
  #awaitsDeadLetter(sequence: number): boolean {
    return this.#deadLetters.has(sequence) && this.#log.window.stateOf(sequence) === DEAD_LETTERING
  }

  /**
   * Called when a message is settled because its dead letter is stored. The settlement needs
   * another save. A restart would settle the message again without one (`dead/recovery.ts`), but a
   * node that restores the log would not.
   */
  deadLetterStored(sequence: number): void {
    if (!this.#deadLetters.delete(sequence)) return
    this.#open.addRange(sequence, sequence + 1)
    if (this.#waiters.size > 0) this.#requestTurn()
  }

  /**
   * Saves the responses, and calls `done` once. The time limit counts from the start of the save in
   * progress, if there is one. So while a disk or a stream is down, new callers fail at once
   * instead of each waiting for the whole limit.
   */
  wait(need: Need, { limitMs, delayMs }: WaitTimes, done: (isSaved: boolean) => void): void {
    if (this.#isMet(need)) return done(true)
    const now = this.#clock.now()
    const leftMs = (this.#saving[0]?.startMs ?? now) + limitMs - now
    if (leftMs <= 0) return done(false)
    const end = (isSaved: boolean): void => {
      cancel()
      this.#waiters.delete(waiter)
      done(isSaved)
    }
    const waiter: Waiter = { need, dueMs: now + delayMs, end }
    const cancel = this.#clock.after(leftMs, () => end(false))
    this.#waiters.add(waiter)
    this.#requestTurn()
  }

  /**
   * Whether the responses may be confirmed. As a side effect, raises `need` to the save that
   * settles its dead letters.
   */
  #isMet(need: Need): boolean {
    const { deadLetters } = need
    for (const one of deadLetters) need.save = Math.max(need.save, this.#saveWith(one))
    return need.save <= this.#savedCount && !deadLetters.some((one) => this.#awaitsDeadLetter(one))
  }

  /** Asks for a save that nobody waits for. */
  saveSoon(): void {
    this.#isWanted = true
    this.#requestTurn()
  }

  #requestTurn(): void {
    if (!this.isDirty) this.#turn.addChannel(this)
  }

  /**
   * Starts a save if one is due. Runs at the end of a turn, so that all responses of the turn share
   * one save.
   */
  dispatch(): void {
    this.#release()
    if (this.#saving.length > 0) return
    let dueMs = this.#isWanted ? this.#clock.now() : Infinity
    for (const waiter of this.#waiters)
      if (waiter.need.save > this.#savedCount) dueMs = Math.min(dueMs, waiter.dueMs)
    if (dueMs === Infinity) return
    const startMs = Math.max(dueMs, this.#restEndMs)
    if (startMs <= this.#clock.now()) this.#start()
    else this.#wakeAt(startMs)
  }

  #wakeAt(atMs: number): void {
    if (this.#timer !== undefined && this.#timer.atMs <= atMs) return
    this.#timer?.cancel()
    const cancel = this.#clock.after(atMs - this.#clock.now(), () => {
      this.#timer = undefined
      this.#requestTurn()
    })
    this.#timer = { atMs, cancel }
  }

  /**
   * Saves the responses now, because the log is about to close. The responses can then still be
   * confirmed after the close.
   */
  flush(): void {
    if (this.#open.count > 0) this.#start()
  }

  #start(): void {
    const startMs = this.#clock.now()
    const save = { number: ++this.#startedCount, sequences: this.#open, startMs }
    this.#open = new SequenceSet()
    this.#isWanted = false
    this.#saving.push(save)
    this.#restEndMs = startMs + Math.floor(this.#log.leases.count / LEASES_PER_MS)
    this.#timer?.cancel()
    this.#timer = undefined
    // Stop tracking messages that will get no dead letter, because the channel was emptied or they
    // were returned to it.
    for (const sequence of this.#deadLetters)
      if (!this.#awaitsDeadLetter(sequence)) this.#deadLetters.delete(sequence)
    this.#log.save((isSaved) => this.#ended(save, isSaved))
  }

  #ended(save: Save, isSaved: boolean): void {
    this.#saving = this.#saving.filter((other) => other !== save)
    if (isSaved) this.#savedCount = Math.max(this.#savedCount, save.number)
    else for (const [from, to] of save.sequences.ranges()) this.#open.addRange(from, to)
    // Fail this save's waiters first. Otherwise `#release` would move them on to the next save,
    // again and again.
    if (!isSaved)
      for (const { need, end } of this.#waiters) if (need.save <= save.number) end(false)
    this.#release()
    if (this.#waiters.size > 0 || this.#isWanted) this.#requestTurn()
  }

  #release(): void {
    for (const { need, end } of this.#waiters) if (this.#isMet(need)) end(true)
  }
}
