// Runs a series of brokers on the same files, with publishers, consumers and operators. After every file change it
// checks what the next process would find after a crash and after power cuts.

import path from 'node:path'

import { Random } from '@tsq/testing'

import { ManualClock } from '../../src/in-memory/manual-clock.ts'
import { DRAFT_SUFFIX } from '../../src/log/disk/segment.ts'
import type { BrokerOptions } from '../../src/settings/options.ts'
import type { Topic } from '../../src/topic/topic.ts'
import { DATA_PATH, ManualBroker, type PublishTicket } from '../support/manual-broker.ts'
import { RecoveryCheck, type Crash, HEADERS_MARK, isCheckpointLost } from './recovery-check.ts'
import {
  Observations,
  type ObservedChannel,
  type ObservedTopic,
  type Publish,
} from './observations.ts'
import { type Change, RecordingFiles } from '../support/recording-files.ts'
import type { Consumer } from '../support/consumer.ts'
import { seededLatency, syncedWithinMs } from '../support/disk-latency.ts'

const RUNS = 3
const TOPICS = ['orders', 'orders', 'jobs']
const CHANNELS = ['billing', 'billing', 'audit', 'late']
const POWER_CUTS_PER_CHANGE = 2
const MAX_DELAY_MS = 10_000
const LARGE_COUNT = 2_000

interface PendingPublish extends Publish {
  readonly found: Topic
  readonly ticket: PublishTicket
}

interface Remains {
  readonly files: RecordingFiles
  /** Whether an acknowledged message must be in them. */
  readonly isKept: (body: string) => boolean
}

/**
 * Checks the crash states of one scenario and returns their number.
 *
 * @param runs how many processes run in turn, each on what the crash of the previous one has left.
 */
export async function runScenario(seed: number, runs: number = RUNS): Promise<number> {
  const scenario = new Scenario(seed)
  await scenario.run(runs)
  return scenario.states
}

class Scenario {
  /** How many crash states were checked. */
  states = 0
  readonly #seed: number
  readonly #random: Random
  /** A separate random source for crashes, so that checking more of them does not change the scenario. */
  readonly #crashRandom: Random
  readonly #options: Partial<BrokerOptions> & Pick<BrokerOptions, 'ackAfter' | 'syncTimeoutMs'>
  readonly #maxLatencyMs: number
  readonly #observed = new Observations()
  #files: RecordingFiles
  #broker!: ManualBroker
  #clock = new ManualClock()
  #publishedCount = 0
  readonly #consumers = new Map<ObservedChannel, Consumer>()
  #unacknowledged: PendingPublish[] = []
  #failure: Error | undefined
  readonly #changes: string[] = []

  constructor(seed: number) {
    const random = new Random(seed)
    this.#seed = seed
    this.#random = random
    this.#crashRandom = new Random(random.below(2 ** 32))
    this.#options = {
      ackAfter: random.pick(['write', 'fsync', 'fsync', 'memory']),
      maxBytesPerFile: random.pick([600, 3_000, 100_000]),
      syncEvery: random.pick([1, 5, 50]),
      syncTimeoutMs: random.pick([200, 2_000]),
      // Taken from the seed, like the large channels, so that every fourth scenario has the usual values and no padding.
      ...(seed % 4 !== 0 && {
        padding: { afterWrites: 1, stepBytes: seed % 2 === 0 ? 700 : 5_000 },
      }),
    }
    this.#maxLatencyMs = random.pick([0, 20, 500, 3_000])
    const disk = {
      writesBeforeReplacing: random.chance(0.5),
      blockBytes: random.pick([512, 4096]),
    }
    this.#files = new RecordingFiles(new ManualClock(), disk)
    this.#files.makeFolder(DATA_PATH)
    this.#files.syncFolder('/')
  }

  /** @throws the violation found after a crash, with the steps that led to it. */
  async run(runs: number): Promise<void> {
    try {
      for (let run = 0; run < runs; run++) await this.#runProcess()
    } catch (error) {
      const { ackAfter } = this.#options
      const last = this.#changes.slice(-12).join('\n  ')
      const { message } = error as Error
      const text = `seed ${this.#seed}, --ack-after=${ackAfter}: ${message}\nthe last changes were\n  ${last}`
      throw new Error(text, { cause: error })
    }
  }

  async #runProcess(): Promise<void> {
    this.#start()
    for (let i = this.#random.between(10, 50); i > 0; i--) {
      if (this.#seed % 3 === 0) this.#makeChannelsLarge()
      this.#step()
      this.#observe()
      this.#throwFailure()
    }
    if (this.#random.chance(0.3)) await this.#broker.close(this.#maxLatencyMs)
    this.#throwFailure()
    this.#crash()
  }

  // ---- Crash states ---------------------------------------------------------------------------------------------

  #onFileChange(change: Change): void {
    this.#changes.push(`${change.kind} ${change.file}`)
    this.#recordCheckpoints(change)
    // A violation is stored and thrown later, because the broker would treat it as a disk error.
    if (this.#failure !== undefined) return
    try {
      if (!change.kind.startsWith('sync')) this.#checkRecovery('kill')
      for (let i = 0; i < POWER_CUTS_PER_CHANGE; i++) this.#checkRecovery('power cut')
    } catch (error) {
      this.#failure = error as Error
    }
  }

  /** What a crash would leave now. */
  #after(crash: Crash): Remains {
    const { ackAfter } = this.#options
    const isKill = crash === 'kill'
    const isOrdered = isKill || this.#crashRandom.chance(0.5)
    const files = isKill
      ? this.#files.afterKill()
      : this.#files.afterPowerCut(this.#crashRandom, isOrdered)
    if (ackAfter === 'fsync' || (ackAfter === 'write' && isKill))
      return { files, isKept: () => true }
    // Only `fsync` syncs names itself. The other levels rely on the file system's journal.
    const nowMs = this.#clock.wallMs()
    return { files, isKept: (body) => isOrdered && this.#observed.syncedMs.get(body)! < nowMs }
  }

  #checkRecovery(crash: Crash): void {
    const { files, isKept } = this.#after(crash)
    this.states += 1
    const recoveryCheck = new RecoveryCheck(
      crash,
      this.#observed,
      files,
      this.#options,
      this.#clock.wallMs(),
    )
    recoveryCheck.check(isKept, this.#crashRandom.chance(0.25))
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  #recordCheckpoints({ kind, file, isOutdated, isSynced }: Change): void {
    const folder = kind === 'sync folder' ? file : path.dirname(file)
    const topic = this.#observed.topics.get(path.basename(folder))
    if (topic === undefined) return
    for (const channel of topic.channels.values()) {
      const isOwn = path.basename(file) === `${channel.name}.channel` && isOutdated !== true
      if (kind === 'write' && isOwn) channel.appending = channel.settled.length
      else channel.endAppend()
      if (kind === 'rename' && isOwn) channel.written = channel.settled.length
      if ((isSynced === true || kind === 'sync') && isOwn) {
        channel.stable = channel.written
        // A start writes an empty checkpoint again as it found it, and an empty file needs no sync.
        channel.hasStableFile ||= this.#files.readWhole(file)?.length !== 0
      }
      if (kind === 'sync folder') {
        channel.synced = channel.stable
        channel.hasSyncedFile = channel.hasStableFile
      }
    }
  }

  // ---- From one process to the next -----------------------------------------------------------------------------

  #start(): void {
    this.#files.onChange = (change) => this.#onFileChange(change)
    this.#clock = new ManualClock(this.#clock.wallMs())
    this.#files.delay = seededLatency(this.#clock, this.#random, this.#maxLatencyMs)
    this.#broker = new ManualBroker(this.#files, this.#options, this.#clock)
    this.#throwFailure()
  }

  /** Ends the process. The next one gets whatever survives of its files. */
  #crash(): void {
    const crash = this.#random.pick(['kill', 'power cut'] as const)
    this.#files.onChange = () => undefined
    const { files, isKept } = this.#after(crash)
    this.#files = files
    this.#unacknowledged = []
    this.#consumers.clear()
    this.#changes.push(crash)
    this.#observeRecovery(crash, isKept)
  }

  /** Updates the observations with what survived the crash. */
  #observeRecovery(crash: Crash, isKept: Remains['isKept']): void {
    const { ackAfter } = this.#options
    const broker = new ManualBroker(this.#files.afterKill(), this.#options)
    const { topics, ids } = this.#observed
    this.#observed.damageWarnings = broker.notes
    if (crash === 'power cut' && ackAfter !== 'fsync') this.#observed.hasGaps = true
    // The disk may have lost the last epoch, and with it the record of which ids were assigned.
    if (crash === 'power cut' && ackAfter !== 'fsync') ids.clear()
    for (const name of topics.keys()) if (broker.find(name) === undefined) topics.delete(name)
    for (const found of broker.list()) {
      const topic = topics.get(found.name) ?? this.#observed.addTopic(found.name)
      // The power cut may have brought back a deleted topic of this name.
      if (crash === 'power cut') topic.bodies = new Set(this.#observed.bodies.get(topic.name))
      topic.isPaused = found.isPaused
      for (const channel of topic.channels.values()) {
        if (!found.channels.has(channel.name as never)) topic.channels.delete(channel.name)
      }
      for (const { name, isPaused } of found.channels.values()) {
        const channel = topic.channels.get(name) ?? topic.add(name)
        channel.isPaused = isPaused
        const isLost = isCheckpointLost(broker, topic.name, name)
        channel.hasStableFile = channel.hasSyncedFile = false
        channel.restart(isLost ? 0 : crash === 'kill' ? channel.written : channel.synced, isKept)
      }
    }
  }

  // ---- What clients and operators do ----------------------------------------------------------------------------

  /** They are then saved in format 2, with frames of changes. Thousands of real messages would slow down every check. */
  #makeChannelsLarge(): void {
    for (const { channels } of this.#broker.list()) {
      for (const channel of channels.values()) {
        Object.defineProperty(channel.own.checkpoints, 'listedCount', { value: LARGE_COUNT })
      }
    }
  }

  #step(): void {
    const random = this.#random
    const broker = this.#broker
    const name = random.pick(TOPICS)
    const topic = this.#observed.topics.get(name)
    if (topic === undefined) {
      this.#changeMetadata(name, () => broker.topic(name))
      this.#observed.addTopic(name)
      return
    }
    const channelName = random.pick(CHANNELS)
    const channel = topic.channels.get(channelName)
    random.weighted<() => void>([
      [10, () => this.#publish(topic)],
      [1, () => this.#publishOneByOne(topic)],
      [15, () => void broker.clock.step()],
      [3, () => broker.run()],
      [3, () => this.#pass(random.pick([50, 1_100, 2_100, 9_000]))],
      [8, () => this.#consume(topic, channel)],
      [0.5, () => this.#leaveStragglers(topic)],
      [1, () => this.#useEphemeral(topic)],
      [1, () => this.#pause(topic, channel)],
      [0.7, () => this.#empty(topic, channel)],
      [0.3, () => this.#delete(topic, channel)],
      [0.3, () => this.#recreate(topic)],
    ])()
  }

  #pass(ms: number, isDone = (): boolean => false): void {
    this.#broker.pass(ms, () => {
      this.#observe()
      return isDone()
    })
    // Time alone makes messages due on the device, without any change to a file.
    this.#checkRecovery('power cut')
  }

  /** Deletes a topic while it syncs, if a publish starts a sync, and publishes to its successor. */
  #recreate(topic: ObservedTopic): void {
    const broker = this.#broker
    const { name } = topic
    for (let i = 0; i < 2; i++) {
      this.#publish(topic)
      broker.turn.run()
    }
    this.#delete(topic, undefined)
    this.#changeMetadata(name, () => broker.topic(name))
    const successor = this.#observed.addTopic(name)
    this.#consume(successor, undefined)
    this.#publish(successor)
  }

  /** Runs a metadata change. Until it returns, both the old and the new state are valid. */
  #changeMetadata(topic: string, run: () => void): void {
    this.#observed.changing.add(topic)
    run()
    this.#observed.changing.delete(topic)
  }

  #publish(topic: ObservedTopic): void {
    const random = this.#random
    const count = random.pick([1, 1, 1, random.between(2, 8)])
    const headers =
      count === 1 && random.chance(0.2) ? { a: 'b'.repeat(random.below(50)) } : undefined
    const mark = headers === undefined ? '' : HEADERS_MARK
    const bodies = Array.from({ length: count }, () => {
      const padding = random.pick([0, 10, 100, random.below(random.pick([600, 5_000]))])
      return `${++this.#publishedCount} to ${topic.name}${mark} ${'.'.repeat(padding)}`
    })
    const publish = { topic, channels: [...topic.channels.values()], bodies }
    this.#observed.published(publish)
    const broker = this.#broker
    const delayMs = random.chance(0.3) ? random.between(1, MAX_DELAY_MS) : 0
    const ticket =
      count === 1
        ? broker.publish(topic.name, bodies[0]!, delayMs, headers)
        : broker.publishMany(topic.name, bodies)
    this.#unacknowledged.push({ ...publish, ticket, found: broker.topic(topic.name) })
  }

  /** A publisher that awaits each publish, for which the log is padded. */
  #publishOneByOne(topic: ObservedTopic): void {
    for (let i = 0; i < 3; i++) {
      this.#publish(topic)
      this.#pass(2 * this.#maxLatencyMs, () => this.#unacknowledged.length === 0)
    }
  }

  #consume(topic: ObservedTopic, channel: ObservedChannel | undefined): void {
    const random = this.#random
    const broker = this.#broker
    if (channel === undefined) {
      const name = random.pick(CHANNELS)
      this.#changeMetadata(topic.name, () => broker.channel(topic.name, name))
      if (!topic.channels.has(name)) topic.add(name)
      return
    }
    let reader = this.#consumers.get(channel)
    if (reader === undefined) {
      reader = broker.subscribe(topic.name, channel.name)
      this.#consumers.set(channel, reader)
      return
    }
    const responseRate = random.pick([0.2, 0.8, 1])
    for (const { id, body } of reader.deliveries) {
      if (!random.chance(responseRate)) continue
      if (random.chance(0.2)) {
        const delayMs = random.chance(0.5) ? 0 : random.between(1, MAX_DELAY_MS)
        reader.requeue({ id }, delayMs)
      } else if (reader.finish({ id }) === 'done') {
        channel.settle(body)
      }
    }
  }

  /** Consumers finish most of several segments, and then compaction gets its turn. */
  #leaveStragglers(topic: ObservedTopic): void {
    const broker = this.#broker
    if (topic.channels.size === 0) this.#consume(topic, undefined)
    for (let i = 0; i < 5; i++) {
      this.#publish(topic)
      broker.run()
      this.#observe()
    }
    for (const channel of topic.channels.values()) {
      if (!this.#consumers.has(channel)) this.#consume(topic, channel)
      broker.run()
      this.#consume(topic, channel)
    }
    if (this.#random.chance(0.3)) broker.compactor.reclaim(Infinity)
    // Leaves the rewrite unfinished, so that the next steps happen in the middle of it.
    else this.#pass(3_000, () => this.#changes.at(-1)!.endsWith(DRAFT_SUFFIX))
  }

  #useEphemeral(topic: ObservedTopic): void {
    const broker = this.#broker
    broker.publish('live#ephemeral', 'soon gone')
    const channel = broker.channel(topic.name, 'live#ephemeral')
    const reader = broker.subscribe(topic.name, channel.name)
    broker.run()
    this.#recordIds(reader)
    if (this.#random.chance(0.5)) channel.unsubscribe(reader)
  }

  #pause(topic: ObservedTopic, channel: ObservedChannel | undefined): void {
    const found = this.#broker.topic(topic.name)
    const isPaused = this.#random.chance(0.5)
    this.#changeMetadata(topic.name, () => {
      if (channel === undefined) found.setPaused(isPaused)
      else found.setChannelPaused(this.#broker.channel(topic.name, channel.name), isPaused)
    })
    ;(channel ?? topic).isPaused = isPaused
  }

  #empty(topic: ObservedTopic, channel: ObservedChannel | undefined): void {
    const broker = this.#broker
    broker.run()
    this.#observe()
    if (channel === undefined) {
      // Its unreleased messages are dropped.
      if (topic.isPaused) for (const one of topic.channels.values()) one.pending.clear()
      broker.topic(topic.name).empty()
      return
    }
    if (topic.isPaused) channel.pending.clear()
    else for (const body of topic.bodies) channel.settle(body)
    broker.topic(topic.name).emptyChannel(broker.channel(topic.name, channel.name))
  }

  #delete(topic: ObservedTopic, channel: ObservedChannel | undefined): void {
    const broker = this.#broker
    this.#changeMetadata(topic.name, () => {
      if (channel === undefined) {
        this.#observed.topics.delete(topic.name)
        for (const one of topic.channels.values()) this.#consumers.delete(one)
        this.#unacknowledged = this.#unacknowledged.filter((publish) => publish.topic !== topic)
        broker.delete(topic.name)
      } else {
        topic.channels.delete(channel.name)
        this.#consumers.delete(channel)
        broker.topic(topic.name).deleteChannel(channel.name as never)
      }
    })
  }

  // ---- Observations ---------------------------------------------------------------------------------------------

  #observe(): void {
    const syncedMs =
      this.#clock.wallMs() + syncedWithinMs(this.#options.syncTimeoutMs, this.#maxLatencyMs)
    this.#unacknowledged = this.#unacknowledged.filter((publish) => {
      const { found, ticket, bodies } = publish
      const outcome = found.intake.outcomeOf(ticket.end - bodies.length, ticket.end)
      if (outcome === 'acknowledged') this.#observed.acknowledged(publish, syncedMs)
      return outcome === 'pending'
    })
    for (const reader of this.#consumers.values()) this.#recordIds(reader)
    for (const topic of this.#observed.topics.values()) {
      for (const channel of topic.channels.values()) channel.endAppend()
    }
  }

  #recordIds(reader: Consumer): void {
    for (const { id, body } of reader.deliveries) this.#observed.ids.set(id, body)
  }
}
