// Hot with --speed=max: every publish comes by here.

import { setTimeout as sleep, setImmediate as nextTurn } from 'node:timers/promises'

import type { RecordedConnection } from '../record/format/recorded.ts'
import { Account } from './account.ts'
import { bytesIn, messagesIn } from '../record/messages.ts'
import type { KeySampler } from './sampling.ts'
import { Lane } from './target/lane.ts'
import type { ClientOptions } from './target/reach.ts'
import type { Answered, Publishes } from './source/ordered.ts'
import type { StateFile } from './state-file.ts'
import { type Target, targetsFor } from './target/targets.ts'
import { type Changed, type Transform, transformed } from './transform.ts'
import { TimePlan, type TimePlanOptions } from './time-plan.ts'
import { TimerWaiting, type Waiting } from './waiting.ts'

/** How many publishes are sent before answers are looked at. */
const BURST = 1_000

export interface ReplayOptions extends TimePlanOptions {
  readonly targets: readonly Target[]
  /** Each publish goes to every target, or to one, by its connection. */
  readonly isMirrored: boolean
  /** To how many connections a target's publishes are dealt at most; infinite for one for each that was recorded. */
  readonly maxConnections: number
  readonly giveUpAfterMs: number
  readonly client?: ClientOptions
  /** Called after it has given up, because a target refuses every publish. */
  readonly onFatal?: (reason: string) => void
  readonly sampler?: KeySampler | undefined
  /** What DPUB's delays are divided by; infinite to publish at once. */
  readonly delayDivisor: number
  /** What would be sent later than that is dropped; infinite to drop nothing. */
  readonly dropAfterMs?: number
  /** The topic to publish to; undefined for publishes that are left out. */
  readonly topicFor: (answered: Answered) => string | undefined
  /** Changes what is published, if it is given. */
  readonly transform?: Transform | undefined
  /** How often the recording is played. */
  readonly rounds: number
  /** What happens now is published so much later. Undefined for a recording, whose time begins with the replay. */
  readonly behindMs?: number | undefined
  readonly waiting?: Waiting
  readonly state?: StateFile | undefined
}

/** Publishes again what was recorded. */
export class Replayer {
  readonly account = new Account()
  readonly #options: ReplayOptions
  readonly #waiting: Waiting
  readonly #stop = new AbortController()
  readonly #giveUp = new AbortController()
  readonly #lanes = new Map<string, Lane>()
  readonly #lanesByConnection = new WeakMap<RecordedConnection, readonly Lane[]>()
  #round = 0
  #plan: TimePlan | undefined
  #burst = 0
  /** What the clock said in this burst. */
  #burstMs = 0
  #beganMs = 0

  constructor(options: ReplayOptions) {
    this.#options = options
    this.#waiting = options.waiting ?? new TimerWaiting()
  }

  /** Sends no more, and waits for answers. */
  stop(): void {
    this.#stop.abort()
    for (const lane of this.#lanes.values()) lane.wake()
  }

  /** Waits no longer. */
  giveUp(): void {
    this.stop()
    this.#giveUp.abort()
    for (const lane of this.#lanes.values()) void lane.close()
  }

  /** @param open begins the recording anew for each round. Resolves when every publish is accounted for. */
  async run(open: () => Publishes): Promise<void> {
    try {
      for (; this.#round < this.#options.rounds && !this.#isStopped; this.#round++) {
        this.#plan = undefined
        await this.#play(open())
      }
    } finally {
      const lanes = [...this.#lanes.values()]
      await Promise.all(lanes.map((lane) => lane.settled()))
      this.account.tookMs = performance.now() - this.#beganMs
      await Promise.all(lanes.map((lane) => lane.close()))
    }
  }

  get #isStopped(): boolean {
    return this.#stop.signal.aborted
  }

  async #play(publishes: Publishes): Promise<void> {
    for await (const run of publishes) {
      if (this.#isStopped) return
      for (const answered of run) {
        this.account.recorded += 1
        const changed = this.#chosen(answered)
        const lanes = this.#lanesWithout(answered)
        if (changed === undefined || lanes.length === 0) {
          this.#leaveOut(answered, lanes, changed !== undefined)
        } else {
          const waiting = this.#publishNow(answered, changed, lanes)
          if (waiting !== undefined) await waiting
        }
        if (this.#isStopped) return
      }
    }
  }

  /** The lanes whose target doesn't have it already. */
  #lanesWithout({ publish, source }: Answered): readonly Lane[] {
    const lanes = this.#lanesOf(publish.connection)
    const { state } = this.#options
    if (state === undefined) return lanes
    return lanes.filter(
      ({ target }) => !state.settledOf(target, this.#round, source).has(publish.sequence),
    )
  }

  #leaveOut({ publish, source }: Answered, lanes: readonly Lane[], isWanted: boolean): void {
    this.account.leftOut += 1
    if (isWanted && this.#lanesOf(publish.connection).length === 0) this.account.withoutTarget += 1
    // So that what is done is a few long ranges.
    for (const { target } of lanes) {
      this.#options.state?.settledOf(target, this.#round, source).add(publish.sequence)
    }
  }

  /** With nothing to wait for, all is done when it returns, without a promise. */
  #publishNow(
    answered: Answered,
    changed: Changed,
    lanes: readonly Lane[],
  ): Promise<void> | undefined {
    const [lane] = lanes
    const isFree = this.#plan !== undefined && lanes.length === 1 && lane!.room() === undefined
    if (this.#options.speed !== Infinity || !isFree || (this.#burst + 1) % BURST === 0) {
      return this.#publish(answered, changed, lanes)
    }
    const dueMs = this.#dueMs(this.#plan!, answered)
    if (dueMs > this.#burstMs) return this.#publishAt(answered, changed, lanes, dueMs)
    this.#burst += 1
    this.#send(answered, changed, lane!, dueMs, this.#burstMs)
    return undefined
  }

  async #publish(answered: Answered, changed: Changed, lanes: readonly Lane[]): Promise<void> {
    this.#plan ??= await this.#begin(answered.publish.at, lanes)
    await this.#publishAt(answered, changed, lanes, this.#dueMs(this.#plan, answered))
  }

  #dueMs(plan: TimePlan, { publish: { at, body } }: Answered): number {
    const dueMs = plan.dueMs(at, body.length)
    if (plan.isOutOfOrder) this.account.outOfOrder += 1
    return dueMs
  }

  async #publishAt(
    answered: Answered,
    changed: Changed,
    lanes: readonly Lane[],
    dueMs: number,
  ): Promise<void> {
    const { dropAfterMs = Infinity } = this.#options
    if (dueMs - performance.now() > this.#waiting.leastMs) {
      await this.#waiting.until(dueMs, this.#stop.signal)
      this.#burst = 0
    } else if (++this.#burst % BURST === 0) await nextTurn()
    const latestMs = dueMs + dropAfterMs
    for (const lane of lanes) {
      for (let room = lane.room(); room !== undefined; room = lane.room()) {
        await this.#waitFor(room, latestMs)
        if (this.#isStopped || performance.now() > latestMs) break
      }
      if (this.#isStopped) return
      this.#burstMs = performance.now()
      this.#send(answered, changed, lane, dueMs, this.#burstMs)
    }
  }

  #send(
    { publish, source }: Answered,
    changed: Changed,
    lane: Lane,
    dueMs: number,
    nowMs: number,
  ): void {
    const { delayDivisor, state, dropAfterMs = Infinity } = this.#options
    const { sequence, command, connection } = publish
    const { topic, messages, bytes = publish.body.length } = changed
    // Older recordings have the `defer` of an HTTP batch, which nsqd ignored.
    const recordedMs = command === 'MPUB' ? undefined : publish.delayMs
    const lateMs = nowMs - dueMs
    const tally = this.account.tally(lane.target, topic)
    if (lateMs > dropAfterMs) {
      tally.dropped += 1
      return
    }
    this.account.sent(lateMs * 1_000)
    tally.due += 1
    tally.messages += messages.length
    tally.bytes += bytes
    const delayMs = recordedMs === undefined ? undefined : Math.round(recordedMs / delayDivisor)
    const settled = state?.settledOf(lane.target, this.#round, source)
    const onAcked = settled && ((): void => settled.add(sequence))
    const isHttp = connection.server?.isHttp === true
    lane.send({ tally, topic, messages, bytes, delayMs, isHttp, onAcked }, nowMs)
  }

  /** Connecting is no part of the recording. */
  async #begin(at: number, lanes: readonly Lane[]): Promise<TimePlan> {
    await Promise.all(lanes.map((lane) => lane.connect()))
    if (this.#round === 0) this.#beganMs = performance.now()
    const { behindMs } = this.#options
    const startMs =
      behindMs === undefined ? performance.now() : at / 1_000 - performance.timeOrigin + behindMs
    return new TimePlan(this.#options, startMs)
  }

  async #waitFor(room: Promise<void>, latestMs: number): Promise<void> {
    if (latestMs === Infinity) {
      await room
      return
    }
    const over = new AbortController()
    const leftMs = Math.max(1, latestMs - performance.now() + 1)
    const late = sleep(leftMs, undefined, { signal: over.signal }).catch(() => {})
    await Promise.race([room, late])
    over.abort()
  }

  /** What to publish; undefined for nothing. */
  #chosen(answered: Answered): Changed | undefined {
    const { topicFor, transform, sampler } = this.#options
    const { publish } = answered
    const topic = topicFor(answered)
    if (topic === undefined) return undefined
    const all = messagesIn(publish)
    if (all === undefined) this.account.malformed += 1
    const messages = all && sampler !== undefined ? sampler.select(publish, all) : all
    if (messages === undefined || messages.length === 0) return undefined
    if (transform !== undefined) return transformed(transform, publish, topic, messages)
    if (messages.length === all!.length) return { topic, messages }
    return { topic, messages, bytes: bytesIn(messages) }
  }

  #lanesOf(connection: RecordedConnection): readonly Lane[] {
    const known = this.#lanesByConnection.get(connection)
    if (known !== undefined) return known
    const { targets, isMirrored, maxConnections } = this.#options
    const lane = connection.number % maxConnections
    const lanes = targetsFor(targets, isMirrored, connection).map((target) =>
      this.#laneOf(target, lane),
    )
    this.#lanesByConnection.set(connection, lanes)
    return lanes
  }

  #laneOf(target: string, number: number): Lane {
    const key = `${target} ${number}`
    let lane = this.#lanes.get(key)
    if (lane === undefined) {
      const { giveUpAfterMs, client } = this.#options
      const { signal } = this.#giveUp
      const onFatal = (reason: string): void => {
        this.giveUp()
        this.#options.onFatal?.(reason)
      }
      lane = new Lane(target, this.account, { giveUpAfterMs, client, signal, onFatal })
      this.#lanes.set(key, lane)
    }
    return lane
  }
}
