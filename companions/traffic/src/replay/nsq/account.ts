import { Durations } from '../../measure/durations.ts'
import { RecordedClock } from '../clock.ts'
import { AHEAD } from '../source/ordered.ts'

/** The counts for one topic on one target. A batch counts as one publish. */
export interface Tally {
  readonly target: string
  readonly topic: string
  /** Publishes sent so far. Each ends up acked, refused or given up. */
  due: number
  acked: number
  refused: number
  givenUp: number
  /** Not sent, because they were later than `--late` allows. Not included in `due`. */
  dropped: number
  /** Messages that were resent because the connection was lost before the response. */
  maybeTwice: number
  messages: number
  bytes: number
}

const NOTHING = {
  due: 0,
  acked: 0,
  refused: 0,
  givenUp: 0,
  dropped: 0,
  maybeTwice: 0,
  messages: 0,
  bytes: 0,
}

/** Accounts for every publish of a replay. */
export class Account {
  /** How much later than planned publishes were sent, in microseconds. */
  readonly lateness = new Durations()
  /** Counts by nsqd's error code, or by the client error that prevented sending. */
  readonly refusals = new Map<string, number>()
  /** The text of the first error with each of these codes. */
  readonly refusalTexts = new Map<string, string>()
  /** Among those left out: publishes with an invalid body, and those whose nsqd no `--to` is mapped to. */
  malformed = 0
  withoutTarget = 0
  /** Publishes in the input, and those that were not selected. */
  recorded = 0
  leftOut = 0
  /** Publishes with an earlier timestamp than a previous one. They were sent at once. */
  outOfOrder = 0
  /** Messages published without their headers, because the target does not support them. */
  withoutHeaders = 0
  /** Messages for one channel that were published to the whole topic, because the target has no usable HTTP API. */
  withoutChannel = 0
  /** The clock of the current round. */
  clock = new RecordedClock(AHEAD)
  /** From the first publish to the last response. In a dry run, until the last publish is due. */
  tookMs = 0
  /** How late the last publish was, in microseconds. */
  lateNow = 0
  readonly #tallies = new Map<string, Tally>()
  #lastTally: Tally | undefined

  beginRound(): void {
    this.clock = new RecordedClock(AHEAD)
  }

  /** @param us how late the publish was sent */
  sent(us: number): void {
    this.lateNow = us
    this.lateness.recordUs(us)
  }

  tally(target: string, topic: string): Tally {
    // Consecutive publishes usually share a tally.
    const last = this.#lastTally
    if (last?.topic === topic && last.target === target) return last
    const key = `${target} ${topic}`
    let tally = this.#tallies.get(key)
    if (tally === undefined) {
      tally = { target, topic, ...NOTHING }
      this.#tallies.set(key, tally)
    }
    this.#lastTally = tally
    return tally
  }

  refuse(tally: Tally, code: string, text: string): void {
    if (!this.refusalTexts.has(code)) this.refusalTexts.set(code, text)
    tally.refused += 1
    this.refusals.set(code, (this.refusals.get(code) ?? 0) + 1)
  }

  get tallies(): readonly Tally[] {
    return [...this.#tallies.values()]
  }

  get total(): Tally {
    const total: Tally = { target: '', topic: '', ...NOTHING }
    for (const one of this.#tallies.values()) {
      total.due += one.due
      total.acked += one.acked
      total.refused += one.refused
      total.givenUp += one.givenUp
      total.dropped += one.dropped
      total.maybeTwice += one.maybeTwice
      total.messages += one.messages
      total.bytes += one.bytes
    }
    return total
  }
}
