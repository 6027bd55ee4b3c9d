// Keeps a node's clock on the cluster's time. In each round the node asks all others for their clocks.
//
// Announcements cannot serve for this. After a pause they all arrive late, and look like a majority of clocks that are behind.
// An answer was written between the question and its arrival, so its error has a known limit.

import type { Clock, Logger } from '@tsq/broker'
import { formatDuration } from '@tsq/protocol'

import * as json from '../json-codec.ts'
import { pause } from '../replication/retry.ts'
import type { Bus } from '../replication/transport.ts'
import { agree, chooseOffset, type Reading } from './choice.ts'
import { ClusterClock } from './cluster-clock.ts'
import type { SavedTime } from './saved-time.ts'

const SUBJECT = 'clock'
const ROUND_MS = 5_000
/** A starting node repeats its question at this interval. */
const REPEAT_MS = 250
/** How long it waits for answers at most. If it knows of no other node, it asks only once. */
const START_MS = 3_000
const SAVE_MS = 60_000

interface Question {
  readonly from: string
  /** On the monotonic clock of the node that asks. */
  readonly askedMs: number
}

/** Its times are in Unix ms. See {@link Reading}. */
interface Answer extends Question {
  readonly systemMs: number
  readonly usedMs: number | undefined
  readonly savedMs: number
  readonly isUnconfirmed: boolean
  /** The total size of the steps that the node knows of, and how long ago the last one was. */
  readonly steppedMs: number
  readonly sinceStepMs: number
}

const QUESTION = json.object<Question>({
  from: ['from', json.string],
  askedMs: ['askedMs', json.number],
})

const ANSWER = json.object<Answer>({
  from: ['from', json.string],
  askedMs: ['askedMs', json.number],
  systemMs: ['systemMs', json.number],
  usedMs: ['usedMs', json.optional(json.number)],
  savedMs: ['savedMs', json.number],
  isUnconfirmed: ['isUnconfirmed', json.boolean],
  steppedMs: ['steppedMs', json.number],
  sinceStepMs: ['sinceStepMs', json.number],
})

export class TimeKeeper {
  readonly clock: ClusterClock
  readonly #saved: SavedTime
  readonly #logger: Logger
  readonly #signal: AbortSignal
  /** The answers of this round, by process. */
  readonly #readings = new Map<string, Reading>()
  #ask: () => void = () => undefined
  #onAnswer: () => void = () => undefined
  #roundMs = 0
  #isRunning = false
  /** The result of the last round that had answers. */
  #lastOffsetMs: number | undefined
  #savedAtMs = -Infinity
  #wasCorrecting = false

  constructor(system: Clock, saved: SavedTime, logger: Logger, signal: AbortSignal) {
    this.clock = new ClusterClock(system)
    this.#saved = saved
    this.#logger = logger
    this.#signal = signal
    if (saved.atStart === undefined) return
    // Topics that are not replicated open before any node can be asked. A clock that was ahead would expire their messages, so it
    // counts as ahead unless it has been set back. One that shows a time before the saved one is certainly behind.
    const { clusterMs, systemMs } = saved.atStart
    this.clock.margin.resumeFrom(clusterMs)
    const wallMs = system.wallMs()
    const aheadMs = wallMs < systemMs ? 0 : Math.max(systemMs - clusterMs, 0)
    const assumedMs = Math.max(wallMs - aheadMs, clusterMs)
    if (!agree(assumedMs, wallMs)) this.clock.follow(assumedMs - system.now())
  }

  /** Begins to answer, which needs no quorum of NATS servers. @param id random for each process. */
  listen(bus: Pick<Bus, 'publish' | 'subscribe'>, id: string): void {
    const { clock } = this
    this.#ask = () =>
      bus.publish(SUBJECT, json.toBytes(QUESTION, { from: id, askedMs: clock.now() }))
    bus.subscribe(SUBJECT, (body) => {
      const question = json.tryParse(QUESTION, body)
      if (question === undefined || question.from === id || !/^\w+$/.test(question.from)) return
      const answer = { ...this.#ownTimes(), from: id, askedMs: question.askedMs }
      bus.publish(`${SUBJECT}.${question.from}`, json.toBytes(ANSWER, answer))
    })
    bus.subscribe(`${SUBJECT}.${id}`, (body) => {
      const answer = json.tryParse(ANSWER, body)
      if (answer === undefined || answer.askedMs < this.#roundMs) return
      this.#readings.set(answer.from, this.#readingOf(answer))
      clock.margin.noteSteps({
        totalMs: answer.steppedMs,
        lastMs: answer.askedMs - answer.sinceStepMs,
      })
      this.#onAnswer()
    })
  }

  /** Sets the clock, and keeps it set. Must finish before the replicated topics are opened. @throws the abort reason. */
  async start(): Promise<void> {
    const { clock } = this
    const endMs = clock.now() + START_MS
    const hasPeers = (): boolean => this.#saved.atStart !== undefined || this.#readings.size > 0
    const heard = new Promise<void>((resolve) => {
      this.#onAnswer = () => this.#isConfirmed && resolve()
    })
    do {
      this.#ask()
      await Promise.race([heard, pause(clock, REPEAT_MS, this.#signal)])
    } while (hasPeers() && !this.#isConfirmed && clock.now() < endMs)
    this.#decide()
    clock.margin.endOutage()
    this.#isRunning = true
    this.#nextRound()
  }

  /** Whether some node has answered, and all that have agree with this system clock. Otherwise further answers may decide. */
  get #isConfirmed(): boolean {
    const ownMs = this.#ownReading.systemOffsetMs
    const agrees = (one: Reading): boolean => agree(one.usedOffsetMs ?? one.systemOffsetMs, ownMs)
    return this.#readings.size > 0 && this.#readings.values().every(agrees)
  }

  #nextRound(): void {
    // All clocks of a round are read at its start, or two that were wrong one after the other could form a majority.
    const own = this.#ownReading
    this.#readings.clear()
    this.#roundMs = this.clock.now()
    this.#ask()
    this.clock.after(ROUND_MS, () => {
      if (this.#signal.aborted) return
      this.#decide(own)
      this.#nextRound()
    })
  }

  #ownTimes(): Omit<Answer, keyof Question> {
    const { isUnconfirmed, unconfirmedMs, steps } = this.clock.margin
    const wallMs = this.clock.wallMs()
    // A saved time was wrong if the cluster has since gone back before it.
    const savedMs = Math.min(this.#saved.atStart?.clusterMs ?? 0, wallMs)
    return {
      systemMs: this.clock.systemMs(),
      usedMs: this.#isRunning ? wallMs : undefined,
      savedMs: isUnconfirmed ? wallMs - unconfirmedMs : savedMs,
      isUnconfirmed,
      steppedMs: steps.totalMs,
      sinceStepMs: this.clock.now() - steps.lastMs,
    }
  }

  get #ownReading(): Reading {
    return this.#readingOf({ askedMs: this.clock.now(), ...this.#ownTimes() })
  }

  /** Of the offsets that an answer allows, this takes the nearest to the one in use. A delay therefore never moves the clock. */
  #readingOf({ askedMs, systemMs, usedMs, savedMs, isUnconfirmed }: Omit<Answer, 'from'>): Reading {
    const nowMs = this.clock.now()
    const currentMs = this.clock.wallMs() - nowMs
    const offsetOf = (ms: number): number => Math.min(Math.max(currentMs, ms - nowMs), ms - askedMs)
    return {
      systemOffsetMs: offsetOf(systemMs),
      usedOffsetMs: usedMs === undefined ? undefined : offsetOf(usedMs),
      isUnconfirmed,
      minOffsetMs: savedMs - nowMs,
    }
  }

  #decide(own = this.#ownReading): void {
    const { clock } = this
    if (this.#readings.size > 0) {
      const offsetMs = chooseOffset([own, ...this.#readings.values()])
      // A step moves holds and schedules, so it takes two rounds with the same result.
      if (agree(offsetMs, this.#lastOffsetMs ?? offsetMs)) this.#follow(offsetMs)
      this.#lastOffsetMs = offsetMs
    }
    const hasChanged = clock.isCorrecting !== this.#wasCorrecting
    if (hasChanged) this.#report()
    const { isUnconfirmed, unconfirmedMs } = clock.margin
    if (this.#lastOffsetMs === undefined && !isUnconfirmed) return
    if (!hasChanged && clock.now() - this.#savedAtMs < SAVE_MS) return
    this.#savedAtMs = clock.now()
    // A node that is alone adds only its uptime, so that messages age across its restarts and the saved time is never too late.
    this.#saved.save({
      clusterMs: clock.wallMs() - unconfirmedMs,
      systemMs: clock.systemMs() - unconfirmedMs,
    })
  }

  #follow(offsetMs: number): void {
    const { clock } = this
    const { margin } = clock
    // A starting node may lead a shard before the running ones have made the step that its clock brings about.
    const before = this.#isRunning ? [this.#ownReading] : [...this.#readings.values()]
    const stepMs = Math.max(
      ...before.map(({ usedOffsetMs = offsetMs }) => Math.abs(offsetMs - usedOffsetMs)),
    )
    if (!agree(stepMs, 0))
      margin.noteSteps({ totalMs: margin.steps.totalMs + stepMs, lastMs: clock.now() })
    margin.confirm()
    clock.follow(offsetMs)
  }

  #report(): void {
    const { clock } = this
    this.#wasCorrecting = clock.isCorrecting
    if (!this.#wasCorrecting) {
      this.#logger.info("the system clock agrees with the cluster's time again")
      return
    }
    const aheadMs = clock.systemMs() - clock.wallMs()
    const amount = formatDuration(Math.round(Math.abs(aheadMs) / 1_000) * 1_000)
    this.#logger.warn(
      `the system clock is ${amount} ${aheadMs > 0 ? 'ahead of' : 'behind'} the cluster's time, which this node uses instead; synchronize the clocks`,
      { about: 'clock' },
    )
  }
}
