// Hot with --speed=max: every publish passes through here.

import { setImmediate as nextTurn } from 'node:timers/promises'

import { systemTimers, withTimeout } from '@tsq/daemon'

import type { RecordedConnection } from '../../record/format/recorded.ts'
import { Account, type Tally } from './account.ts'
import { bytesIn, messagesIn } from '../../record/messages.ts'
import { type ReplayIds, withReplayIds } from './replay-ids.ts'
import type { KeySampler } from '../sampling.ts'
import type { TopicSelector } from './selection.ts'
import { ChannelPublisher, type TargetApi } from '../target/channel-publisher.ts'
import { Lane } from '../target/lane.ts'
import type { ClientOptions } from '../target/reach.ts'
import type { PublishOutcome, Publishes } from '../source/ordered.ts'
import type { StateFile } from './state-file.ts'
import { type Target, targetsFor } from '../target/targets.ts'
import { type Selection, type Transform, transformed } from './transform.ts'
import { Schedule, type ScheduleOptions } from '../schedule.ts'
import { TimerSleeper, type Sleeper } from '../sleeper.ts'

/** Publishes sent before yielding to the event loop, so that responses are read. */
const BURST = 1_000

export interface ReplayOptions extends ScheduleOptions {
  readonly targets: readonly Target[]
  /** Whether each publish goes to every target, or to one that its connection determines. */
  readonly isMirrored: boolean
  /** The limit per target; infinite for one per recorded connection. */
  readonly maxConnections: number
  readonly giveUpAfterMs: number
  readonly client?: ClientOptions
  /** The HTTP APIs that are known, by target. */
  readonly apis?: ReadonlyMap<string, TargetApi>
  /** Called after it has given up, because a target refuses every publish. */
  readonly onFatal?: (reason: string) => void
  readonly sampler?: KeySampler | undefined
  /** What DPUB's delays are divided by; infinite to publish at once. */
  readonly delayDivisor: number
  /** Publishes that are later than this are dropped; infinite to drop none. */
  readonly dropAfterMs?: number
  readonly topicFor: TopicSelector
  readonly transform?: Transform | undefined
  /** How often the recording is played. */
  readonly rounds: number
  readonly ids?: ReplayIds
  /** The delay of a live replay. Undefined for a recording, which is timed from the start of the replay. */
  readonly liveDelayMs?: number | undefined
  /** Only fills the account, without connecting or waiting. */
  readonly isDryRun?: boolean
  readonly sleeper?: Sleeper
  readonly state?: StateFile | undefined
}

/** Publishes recorded traffic to the targets, on its recorded schedule. */
export class Replayer {
  readonly account = new Account()
  readonly #options: ReplayOptions
  readonly #sleeper: Sleeper
  readonly #stop = new AbortController()
  readonly #giveUp = new AbortController()
  readonly #lanes = new Map<string, Lane>()
  readonly #channelPublishers = new Map<string, ChannelPublisher>()
  readonly #lanesByConnection = new WeakMap<RecordedConnection, readonly Lane[]>()
  #round = 0
  #plan: Schedule | undefined
  /** The time of the current publish in its recording. */
  #elapsedUs = 0
  #plannedMs = 0
  #burst = 0
  /** The clock reading that this burst reuses. */
  #burstMs = 0
  #beganMs = 0

  constructor(options: ReplayOptions) {
    this.#options = options
    this.#sleeper = options.sleeper ?? new TimerSleeper()
  }

  /** Stops sending, and waits for outstanding responses. */
  stop(): void {
    this.#stop.abort()
    for (const lane of this.#lanes.values()) lane.wake()
  }

  /** Stops sending, and abandons outstanding responses. */
  giveUp(): void {
    this.stop()
    this.#giveUp.abort()
    for (const lane of this.#lanes.values()) void lane.close()
  }

  /** Resolves when every publish is accounted for. @param open restarts the input for each round */
  async run(open: () => Publishes): Promise<void> {
    try {
      for (; this.#round < this.#options.rounds && !this.#isStopped(); this.#round++) {
        this.#plan = undefined
        this.account.beginRound()
        await this.#play(open())
      }
    } finally {
      const lanes = [...this.#lanes.values()]
      await Promise.all(lanes.map((lane) => lane.settled()))
      this.account.tookMs =
        this.#options.isDryRun === true ? this.#plannedMs : performance.now() - this.#beganMs
      await Promise.all(lanes.map((lane) => lane.close()))
    }
  }

  #isStopped(): boolean {
    return this.#stop.signal.aborted
  }

  async #play(publishes: Publishes): Promise<void> {
    for await (const run of publishes) {
      if (this.#isStopped()) return
      for (const outcome of run) {
        this.account.recorded += 1
        this.#elapsedUs = this.account.clock.elapsedUs(outcome.publish.at)
        const selection = this.#select(outcome)
        const lanes = this.#lanesWithout(outcome)
        if (selection === undefined || lanes.length === 0) {
          this.#leaveOut(outcome, lanes, selection !== undefined)
        } else if (this.#options.isDryRun === true) this.#forecast(outcome, selection, lanes)
        else {
          const pending = this.#publishNow(outcome, selection, lanes)
          if (pending !== undefined) await pending
        }
        if (this.#isStopped()) return
      }
    }
  }

  /** The lanes to the targets that have not acknowledged it in an earlier run. */
  #lanesWithout({ publish, source }: PublishOutcome): readonly Lane[] {
    const lanes = this.#lanesOf(publish.connection)
    const { state } = this.#options
    if (state === undefined) return lanes
    return lanes.filter(
      ({ target }) => !state.doneOf(target, this.#round, source).has(publish.sequence),
    )
  }

  #leaveOut({ publish, source }: PublishOutcome, lanes: readonly Lane[], isWanted: boolean): void {
    this.account.leftOut += 1
    if (isWanted && this.#lanesOf(publish.connection).length === 0) this.account.withoutTarget += 1
    // Marking it as done keeps the state file to a few long ranges.
    for (const { target } of lanes) {
      this.#options.state?.doneOf(target, this.#round, source).add(publish.sequence)
    }
  }

  #forecast(outcome: PublishOutcome, selection: Selection, lanes: readonly Lane[]): void {
    this.#plan ??= new Schedule(this.#options, this.#plannedMs)
    this.#plannedMs = Math.max(this.#plannedMs, this.#dueMs(this.#plan, outcome))
    const { topic, messages, bytes = outcome.publish.body.length } = selection
    for (const { target } of lanes) count(this.account.tally(target, topic), messages.length, bytes)
  }

  /** The fast path: returns no promise if there is nothing to wait for. */
  #publishNow(
    outcome: PublishOutcome,
    selection: Selection,
    lanes: readonly Lane[],
  ): Promise<void> | undefined {
    const [lane] = lanes
    const isFree = this.#plan !== undefined && lanes.length === 1 && lane!.room() === undefined
    if (
      this.#options.speed !== Infinity ||
      !isFree ||
      outcome.publish.channel !== undefined ||
      (this.#burst + 1) % BURST === 0
    ) {
      return this.#publish(outcome, selection, lanes)
    }
    const dueMs = this.#dueMs(this.#plan!, outcome)
    if (dueMs > this.#burstMs) return this.#publishAt(outcome, selection, lanes, dueMs)
    this.#burst += 1
    this.#send(outcome, selection, lane!, dueMs, this.#burstMs)
    return undefined
  }

  async #publish(
    outcome: PublishOutcome,
    selection: Selection,
    lanes: readonly Lane[],
  ): Promise<void> {
    this.#plan ??= await this.#begin(outcome.publish.at, lanes)
    await this.#publishAt(outcome, selection, lanes, this.#dueMs(this.#plan, outcome))
  }

  #dueMs(plan: Schedule, { publish: { body } }: PublishOutcome): number {
    const dueMs = plan.dueMs(this.#elapsedUs, body.length)
    if (plan.isOutOfOrder) this.account.outOfOrder += 1
    return dueMs
  }

  async #publishAt(
    outcome: PublishOutcome,
    selection: Selection,
    lanes: readonly Lane[],
    dueMs: number,
  ): Promise<void> {
    const { dropAfterMs = Infinity } = this.#options
    if (dueMs - performance.now() > this.#sleeper.minMs) {
      await this.#sleeper.until(dueMs, this.#stop.signal)
      this.#burst = 0
    } else if (++this.#burst % BURST === 0) await nextTurn()
    const latestMs = dueMs + dropAfterMs
    const isApart = outcome.publish.channel !== undefined
    for (const lane of lanes) {
      if (isApart) await lane.settled()
      for (let room = lane.room(); room !== undefined; room = lane.room()) {
        await this.#waitFor(room, latestMs)
        if (this.#isStopped() || performance.now() > latestMs) break
      }
      if (this.#isStopped()) return
      this.#burstMs = performance.now()
      this.#send(outcome, selection, lane, dueMs, this.#burstMs)
      if (isApart) await lane.settled()
    }
  }

  #send(
    { publish, source }: PublishOutcome,
    selection: Selection,
    lane: Lane,
    dueMs: number,
    nowMs: number,
  ): void {
    const { delayDivisor, state, dropAfterMs = Infinity } = this.#options
    const { sequence, command, connection, channel } = publish
    const { topic, bytes = publish.body.length } = selection
    const messages = this.#withNewIds(selection, publish.topic)
    // A recording may have the `defer` of an HTTP batch, which nsqd ignores.
    const recordedMs = command === 'MPUB' ? undefined : publish.delayMs
    const lateMs = nowMs - dueMs
    const tally = this.account.tally(lane.target, topic)
    if (lateMs > dropAfterMs) {
      tally.dropped += 1
      return
    }
    this.account.sent(lateMs * 1_000)
    count(tally, messages.length, bytes)
    const delayMs = recordedMs === undefined ? undefined : Math.round(recordedMs / delayDivisor)
    const settled = state?.doneOf(lane.target, this.#round, source)
    const onAcked = settled && ((): void => settled.add(sequence))
    const isHttp = connection.server?.isHttp === true
    lane.send({ tally, topic, channel, messages, bytes, delayMs, isHttp, onAcked }, nowMs)
  }

  #withNewIds({ topic, messages }: Selection, recordedTopic: string): Selection['messages'] {
    if (messages.every(({ headers }) => headers === undefined)) return messages
    const formerTopic = topic === recordedTopic ? undefined : recordedTopic
    return withReplayIds(messages, this.#options.ids ?? {}, this.#round + 1, formerTopic)
  }

  /** Connects before starting the clock, so that the first publishes are not late. */
  async #begin(at: number, lanes: readonly Lane[]): Promise<Schedule> {
    await Promise.all(lanes.map((lane) => lane.connect()))
    if (this.#round === 0) this.#beganMs = performance.now()
    const { liveDelayMs } = this.#options
    const startMs =
      liveDelayMs === undefined
        ? performance.now()
        : at / 1_000 - performance.timeOrigin + liveDelayMs
    return new Schedule(this.#options, startMs)
  }

  async #waitFor(room: Promise<void>, latestMs: number): Promise<void> {
    if (latestMs === Infinity) {
      await room
      return
    }
    const leftMs = Math.max(1, latestMs - performance.now() + 1)
    await withTimeout(systemTimers, leftMs, room, () => {})
  }

  /** What to publish; undefined for nothing. */
  #select(outcome: PublishOutcome): Selection | undefined {
    const { topicFor, transform, sampler } = this.#options
    const { publish } = outcome
    const topic = topicFor(outcome, this.#elapsedUs)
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
      const channels =
        this.#channelPublishers.get(target) ??
        new ChannelPublisher(target, this.#options.apis?.get(target), client ?? {}, signal)
      this.#channelPublishers.set(target, channels)
      lane = new Lane(target, this.account, { giveUpAfterMs, client, channels, signal, onFatal })
      this.#lanes.set(key, lane)
    }
    return lane
  }
}

function count(tally: Tally, messages: number, bytes: number): void {
  tally.due += 1
  tally.messages += messages
  tally.bytes += bytes
}
