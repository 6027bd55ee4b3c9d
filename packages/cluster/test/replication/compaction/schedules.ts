// Random schedules of client actions and failures while a stream is compacted.
// Run: node packages/cluster/dist/test/replication/compaction/schedules.js [schedules] [first seed]

import assert from 'node:assert/strict'

import { longRunSeed, parseNumber, Random } from '@tsq/testing'
import { shrink } from '@tsq/testing/simulation'

import { breathe } from '../stream/fenced-appender.schedules.ts'
import { type Owner, Setting } from './owner.ts'
import { Takeover, readStream, startAgain, startNew } from './starting.ts'
import type { ModelChannel, ModelTopic } from './topics.ts'

const STEPS = 150
const CHANNELS = ['a', 'b', 'c']
/** One message in this many stays unfinished for long, and blocks purges until it is copied forward. */
const HELD = 8
/** A schedule ends with steps of ten seconds: this many without a data record, and at most this many in total. */
const SILENT_TIMES = 4
const MAX_TIMES = 100

/** The local disk loses messages in one of this many schedules. */
const DAMAGED = 5

/** In how many schedules each event occurred. */
const seen = { purge: 0, copy: 0, failureWhileCopying: 0, damage: 0 }

/** One schedule. Each step has its own seed, so that removing a step does not change the others. */
class Schedule {
  readonly #seed: number
  #random: Random
  readonly #setting = new Setting()
  #owner: Owner | undefined
  #takeover: Takeover | undefined
  /** Former owners that have not noticed the takeover. */
  readonly #former: Owner[] = []
  #epochs = 0
  /** What was copied forward up to the last step. */
  #copiedBytes = 0
  #hasFailedCopying = false

  /** @param trace is filled with the events. */
  constructor(seed: number, trace?: string[]) {
    this.#seed = seed
    this.#setting.cluster.trace = trace
    this.#random = new Random(seed)
    this.#owner = startNew(this.#setting)
  }

  /** @param steps their numbers, ascending. */
  async play(steps: readonly number[]): Promise<void> {
    for (const step of steps) {
      this.#random = new Random(this.#seed * 1_000 + step)
      this.#setting.cluster.faults = this.#random
      // Long enough for a compaction round, so that purges overlap with the other steps.
      if (this.#random.chance(0.06)) await this.#setting.calm(12)
      else this.#step()
      await breathe()
    }
    await this.#end()
    const { cluster, metrics } = this.#setting
    if (cluster.purges > 0) seen.purge += 1
    if (metrics.copiedForwardBytes > 0) seen.copy += 1
    if (this.#hasFailedCopying) seen.failureWhileCopying += 1
    if (this.#hasDamage) seen.damage += 1
  }

  /** Whether the current owner's disk has lost pending messages, in which case the stream may stay large. */
  get #hasDamage(): boolean {
    const topics = [...this.#owner!.topics.byEpoch.values()]
    return topics.some((topic) => [...topic.unreadable].some((it) => topic.hasPending(it, it + 1)))
  }

  #step(): void {
    const random = this.#random
    const { cluster, clock } = this.#setting
    const { copiedForwardBytes } = this.#setting.metrics
    const isCopying = copiedForwardBytes > this.#copiedBytes
    this.#copiedBytes = copiedForwardBytes
    const what = random.next()
    if (isCopying && random.chance(0.2)) {
      this.#hasFailedCopying = true
      this.#fail()
    } else if (this.#takeover !== undefined && random.chance(0.3)) this.#read()
    else if (what < 0.5) {
      for (let i = random.below(4); i >= 0; i--) cluster.step()
    } else if (what < 0.6) clock.advance(random.pick([10, 300, 1_000, 3_000, 10_000]))
    else if (what < 0.985) this.#operate()
    else this.#fail()
    clock.run()
    if (random.chance(0.05)) this.#setting.model.check(readStream(this.#setting))
  }

  #operate(): void {
    const random = this.#random
    const isFormer = this.#former.length > 0 && random.chance(0.3)
    const owner = isFormer ? random.pick(this.#former) : this.#owner
    if (owner === undefined || owner.isOver) return
    const topics = [...owner.topics.byEpoch.values()]
    if (topics.length === 0 || (topics.length < 3 && random.chance(0.02))) {
      this.#epochs += 1
      owner.makeTopic(this.#epochs)
      return
    }
    const topic = random.pick(topics)
    if (this.#seed % DAMAGED === 0 && topic.log.size > 0 && random.chance(0.1)) {
      topic.unreadable.add(random.pick([...topic.log.keys()]))
      return
    }
    const channels = [...topic.channelsByName.values()]
    const name = random.pick(CHANNELS)
    if (channels.length < 2 && random.chance(0.1) && !topic.channelsByName.has(name)) {
      owner.makeChannel(topic, name)
    } else if (channels.length === 0 || random.chance(0.5)) this.#publish(owner, topic)
    else if (random.chance(0.9)) this.#consume(owner, topic, random.pick(channels))
    else this.#change(owner, topic, random.pick(channels))
  }

  #publish(owner: Owner, topic: ModelTopic): void {
    const random = this.#random
    const count = random.chance(0.8) ? 1 : random.between(2, 8)
    const bytes = random.pick(count === 1 ? [10, 100, 400, 1_200] : [10, 100])
    const dueMs = random.chance(0.2) ? this.#setting.clock.wallMs() + 1e9 : 0
    owner.publish(topic, count, bytes, dueMs)
  }

  #consume(owner: Owner, topic: ModelTopic, channel: ModelChannel): void {
    const random = this.#random
    // Sometimes one is slow.
    const count =
      channel.name === 'a' && this.#seed % 4 === 0 ? random.below(2) : random.between(1, 12)
    for (let i = 0; i < count; i++) topic.take(channel)
    for (const sequence of channel.unsettled.keys()) {
      if (random.chance(sequence % HELD === 0 ? 0.03 : 0.8)) owner.finish(topic, channel, sequence)
    }
    if (random.chance(0.5)) owner.checkpoint(topic, channel)
  }

  #change(owner: Owner, topic: ModelTopic, channel: ModelChannel): void {
    const random = this.#random
    const change = random.weighted<() => void>([
      [3, () => owner.setPaused(topic, !topic.isPaused)],
      [3, () => owner.changeSettings(topic)],
      [2, () => owner.emptyChannel(topic, channel)],
      [2, () => owner.emptyTopic(topic)],
      [3, () => owner.deleteChannel(topic, channel)],
      [1, () => owner.deleteTopic(topic)],
    ])
    change()
  }

  #fail(): void {
    const random = this.#random
    if (this.#takeover !== undefined) {
      // It dies while it reads.
      this.#takeover = new Takeover(this.#setting)
      return
    }
    const owner = this.#owner!
    const failure = random.pick(['kill', 'power cut', 'takeover', 'takeover of a living one'])
    if (failure === 'kill' || failure === 'power cut') {
      owner.kill()
      const { files } = owner
      // The stream of another node is restored in full.
      if (files !== undefined) {
        this.#owner = startAgain(this.#setting, owner, files, failure === 'power cut')
        return
      }
    }
    if (failure === 'takeover of a living one') this.#former.push(owner)
    else if (!owner.isOver) owner.kill()
    this.#owner = undefined
    this.#takeover = new Takeover(this.#setting)
  }

  #read(): void {
    this.#owner = this.#takeover?.read(this.#random.between(1, 6))
    if (this.#owner !== undefined) this.#takeover = undefined
  }

  /** Lets all pending work finish. The stream must then be small, and receive only heartbeats. */
  async #end(): Promise<void> {
    const { cluster, model } = this.#setting
    cluster.faults = undefined
    while (this.#takeover !== undefined) this.#read()
    this.#owner!.checkpointAll()
    // Heartbeats also fill a stream, so one more round may be due. The next one is then far off.
    for (let silent = 0, time = 0; silent < SILENT_TIMES; time++) {
      assert.ok(time < MAX_TIMES, 'an idle stream keeps being rewritten')
      const { ownerRecords } = cluster
      await this.#setting.calm(10)
      silent = cluster.ownerRecords === ownerRecords ? silent + 1 : 0
    }
    model.settled()
    model.check(readStream(this.#setting))
    const isSmall = cluster.bytes <= this.#owner!.maxBytes
    assert.ok(isSmall || this.#hasDamage, `a stream of ${cluster.bytes} bytes`)
  }
}

const ALL: readonly number[] = Array.from({ length: STEPS }, (_, step) => step)

/** Returns the failure, if any. */
/** Returns the failure, or undefined if the schedule passed. */
export async function play(seed: number, steps = ALL, trace?: string[]): Promise<unknown> {
  try {
    await new Schedule(seed, trace).play(steps)
    return undefined
  } catch (error) {
    return error
  }
}

/** The failure message without its numbers. */
function kindOf(error: unknown): string {
  return String(error).replaceAll(/[\d\s]+/g, ' ')
}

if (process.argv[1] === import.meta.filename) {
  const schedules = parseNumber(process.argv[2] ?? 100_000)
  const first = parseNumber(process.argv[3] ?? longRunSeed())
  for (let i = 0; i < schedules; i++) {
    const error = await play(first + i)
    if (error === undefined) continue
    const trace: string[] = []
    const stillFails = async (steps: readonly number[]) =>
      kindOf(await play(first + i, steps)) === kindOf(error)
    await play(first + i, await shrink(ALL, stillFails), trace)
    console.error([`seed ${first + i}:`, ...trace].join('\n  '))
    throw error
  }
  console.log(JSON.stringify({ first, schedules, ...seen }))
}
