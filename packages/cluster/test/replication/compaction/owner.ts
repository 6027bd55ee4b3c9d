import { MemoryFiles, Turn, SILENT_LOGGER } from '@tsq/broker'
import { SteppedClock, Timeline } from '@tsq/testing/simulation'

import { FencedAppender } from '../../../src/replication/stream/fenced-appender.ts'
import type { Limits } from '../../../src/replication/compaction/due.ts'
import { channelHead } from '../../../src/replication/record/entries.ts'
import { ReplicationMetrics } from '../../../src/replication/metrics.ts'
import type { StreamWriter } from '../../../src/replication/stream/writer.ts'
import type { ReplicaStreams } from '../../../src/replication/stream/replica-streams.ts'
import type { StreamIndex } from '../../../src/replication/stream/stream-index.ts'
import { StreamTerm } from '../../../src/replication/term/stream-term.ts'
import type { OwnerRecord } from '../../../src/replication/record/owner-record.ts'
import { ENTRY, type EntryKind, RecordBuffer } from '../../../src/replication/record/record.ts'
import { breathe } from '../stream/fenced-appender.schedules.ts'
import { Cluster, Connection } from './cluster.ts'
import {
  batchOfMessages,
  type Message,
  type ModelChannel,
  ModelTopic,
  type ModelTopics,
} from './topics.ts'
import { Model } from './model.ts'

/** Small enough that fragmentation, new purge ranges and copying forward occur within some dozens of messages. */
export const PURGE_RANGE_BYTES = 1_500
export const LIMITS: Limits = {
  purgeBytes: 2_000,
  lastPurgeBytes: 1_500,
  unneededBytes: 3_000,
  purgeRangeBytes: PURGE_RANGE_BYTES,
  copiedBytes: 1_500,
  gapBytes: 0,
}
/** The size of a fragmented batch with one message, including all headers. */
const MESSAGE_BYTES = 150
const RECORD_BYTES = 1_000
const PART_BYTES = 250

export const FILE = '/data/.home'
export const SYNC_TIMEOUT_MS = 2_000
const WRITER = Buffer.from('a-writer')

/** What the processes of a schedule share. */
export class Setting {
  readonly clock = new WorkingClock()
  readonly cluster = new Cluster()
  readonly model = new Model()
  /** The current term of the stream. */
  term = 0
  readonly metrics = new ReplicationMetrics()

  /** Begins a term. Returns the number of its record. */
  take(): number {
    this.term += 1
    const record = new RecordBuffer(RECORD_BYTES)
    record.add(ENTRY.owner, 0, [Buffer.from(JSON.stringify(OWNER_RECORD))], false)
    return this.cluster.append(record.finish(this.term, WRITER), this.cluster.last)!
  }

  /** Advances the clock and delivers everything in flight. */
  async calm(seconds: number): Promise<void> {
    const { cluster, clock } = this
    for (let second = 0; second < seconds; second += 2) {
      clock.advance(2_000)
      clock.run()
      await breathe()
      while (!cluster.isIdle) {
        while (!cluster.isIdle) cluster.step()
        await breathe()
        clock.run()
        await breathe()
      }
    }
  }
}

/** A process that owns the stream, or believes so. */
export class Owner {
  readonly topics: ModelTopics
  readonly term: number
  /** The data path that created the stream; undefined for another node. */
  readonly files: MemoryFiles | undefined
  isOver = false
  readonly #setting: Setting
  readonly #connection: Connection
  readonly #owned: StreamTerm

  /**
   * Starts writing to the stream, whose last record is this owner's claim.
   *
   * @param record the local disk has everything up to this record.
   */
  constructor(
    setting: Setting,
    topics: ModelTopics,
    streamIndex: StreamIndex,
    disk?: { readonly files: MemoryFiles; readonly record: number },
  ) {
    const { cluster, clock, term, metrics } = setting
    this.#setting = setting
    this.topics = topics
    this.term = term
    this.files = disk?.files
    this.#connection = new Connection(cluster, clock)
    const context = {
      replicaStreams: { purge: (_, number) => this.#connection.purge(number) } as ReplicaStreams,
      clock,
      turn: new Turn(clock),
      files: disk?.files ?? new MemoryFiles(clock),
      recordBytes: RECORD_BYTES,
      partBytes: PART_BYTES,
      limits: LIMITS,
      quorumTimeoutMs: 15_000,
      syncTimeoutMs: SYNC_TIMEOUT_MS,
      metrics,
      logger: SILENT_LOGGER,
    }
    const number = cluster.last
    const claim = {
      streamName: 'stream',
      appender: new FencedAppender(this.#connection, clock, number),
      term: { number: term, writer: WRITER },
      record: cluster.records.get(number)!,
      number,
    }
    this.#owned = new StreamTerm(context, claim, () => OWNER_RECORD)
    this.#owned.onLost = () => (this.isOver = true)
    const location = disk && { key: 'key', patterns: '*', record: disk.record, file: FILE }
    this.#owned.begin(streamIndex, topics, location)
  }

  get isWriting(): boolean {
    return this.#writer.waitingBytes > 0
  }

  get #writer(): StreamWriter {
    return this.#owned.writer
  }

  /** Whether it is still the owner. */
  get isCurrent(): boolean {
    return this.term === this.#setting.term
  }

  #log(text: string): void {
    this.#setting.cluster.trace?.push(`${this.term}: ${text}`)
  }

  /** Ends the process. Its requests may still arrive. */
  kill(): void {
    this.#log('dies')
    this.isOver = true
    this.#connection.isClosed = true
    this.#owned.close()
  }

  // ---- Client and operator actions ------------------------------------------------------------------------------

  makeTopic(epoch: number): void {
    this.#log(`makes topic ${epoch}`)
    const topic = new ModelTopic(`t${epoch}`, epoch)
    this.topics.byEpoch.set(epoch, topic)
    this.#saveState(
      topic,
      this.#updateModel(({ model }) => model.make(epoch)),
    )
  }

  deleteTopic(topic: ModelTopic): void {
    this.#log(`deletes topic ${topic.epoch}`)
    this.topics.byEpoch.delete(topic.epoch)
    topic.channelsByName.clear()
    const onAck = this.#updateModel(({ model }) => model.topics.get(topic.epoch)!.change(undefined))
    this.#put(ENTRY.topicGone, topic, [], onAck)
  }

  publish(topic: ModelTopic, count: number, bytes: number, dueMs: number): void {
    this.#log(`publishes ${count} of ${bytes} bytes to ${topic.epoch}, from ${topic.end} on`)
    if (this.#writer.refusal !== undefined) return
    const from = topic.end
    const message: Message = { bytes, dueMs, writtenMs: this.#setting.clock.now() }
    const onAck = this.#updateModel(({ model }) =>
      model.topic(topic.epoch).publish(from, from + count),
    )
    // The next owner reuses these sequence numbers. The messages are never delivered, so they are never finished.
    if (onAck !== undefined) topic.publish(count, message)
    this.#put(ENTRY.batch, topic, [batchOfMessages(from, count, message)], onAck)
  }

  makeChannel(topic: ModelTopic, name: string): void {
    this.#log(`makes channel ${topic.epoch}/${name}`)
    const channel = topic.channel(name)
    const hasPending = (sequence: number): boolean => topic.pendingFor(name, sequence)
    const onAck = this.#updateModel(({ model }) => model.topic(topic.epoch).make(name, hasPending))
    this.#saveChannel(topic, channel, onAck)
    channel.synced = channel.saved
    topic.hasUnnamedChannel = true
  }

  deleteChannel(topic: ModelTopic, { name }: ModelChannel): void {
    this.#log(`deletes channel ${topic.epoch}/${name}`)
    topic.channelsByName.delete(name)
    this.#saveState(topic)
    const onAck = this.#updateModel(({ model }) =>
      model.topic(topic.epoch).channel(name).change(undefined),
    )
    this.#put(ENTRY.channelGone, topic, [Buffer.from(name)], onAck)
    topic.deleteUnneeded()
  }

  setPaused(topic: ModelTopic, isPaused: boolean): void {
    this.#log(`${isPaused ? 'pauses' : 'unpauses'} topic ${topic.epoch}`)
    topic.setPaused(isPaused)
    this.#saveState(topic)
  }

  changeSettings(topic: ModelTopic): void {
    topic.set += 1
    this.#log(`sets topic ${topic.epoch} for the ${topic.set}. time`)
    const onAck = this.#updateModel(({ model }) => model.topic(topic.epoch).set.change(topic.set))
    this.#put(ENTRY.settings, topic, [topic.settings()!], onAck)
  }

  emptyTopic(topic: ModelTopic): void {
    this.#log(`empties topic ${topic.epoch}`)
    const { released, end } = topic
    topic.empty()
    const onAck = this.#updateModel(({ model }) => model.topic(topic.epoch).empty(released, end))
    this.#saveState(topic, onAck)
    topic.deleteUnneeded()
  }

  emptyChannel(topic: ModelTopic, channel: ModelChannel): void {
    this.#log(`empties channel ${topic.epoch}/${channel.name}`)
    topic.emptyChannel(channel)
    this.#updateModel(({ model }) =>
      model.topic(topic.epoch).emptyChannel(channel.name, topic.released),
    )
    this.checkpoint(topic, channel)
    topic.deleteUnneeded()
  }

  finish(topic: ModelTopic, channel: ModelChannel, sequence: number): void {
    this.#log(`finishes ${topic.epoch}/${channel.name}/${sequence}`)
    channel.unsettled.delete(sequence)
    this.#setting.model.finish(topic.epoch, channel.name, sequence, this.isCurrent)
  }

  checkpoint(topic: ModelTopic, channel: ModelChannel): void {
    this.#log(`checkpoint of ${topic.epoch}/${channel.name}`)
    const onAck = this.#updateModel(({ model }) => model.topic(topic.epoch).state(channel.name))
    this.#saveChannel(topic, channel, onAck)
    if (topic.hasUnnamedChannel) this.#saveState(topic)
    topic.deleteUnneeded()
  }

  /** The size limit of an idle stream. */
  get maxBytes(): number {
    let needed = 0
    let metadataBytes = 500
    for (const topic of this.topics.topics()) {
      metadataBytes += topic.state().length + (topic.settings()?.length ?? 0) + 50
      for (const { name } of topic.channelsByName.values()) {
        metadataBytes += topic.channelsByName.get(name)!.encode().length + 50
      }
      for (const [sequence, { bytes }] of topic.log) {
        if (topic.hasPending(sequence, sequence + 1)) needed += bytes + MESSAGE_BYTES
      }
    }
    return 2 * needed + 2 * metadataBytes + LIMITS.unneededBytes + LIMITS.purgeBytes
  }

  checkpointAll(): void {
    for (const topic of this.topics.topics()) {
      for (const channel of topic.channelsByName.values()) this.checkpoint(topic, channel)
    }
  }

  /** Updates the model, unless this owner has been replaced and so can acknowledge nothing. */
  #updateModel<T>(change: (setting: Setting) => T): T | undefined {
    return this.isCurrent ? change(this.#setting) : undefined
  }

  #saveState(
    topic: ModelTopic,
    onAck = this.#updateModel(({ model }) => model.state(topic.epoch)),
  ): void {
    this.#put(ENTRY.topic, topic, [topic.saveState()], onAck)
  }

  #saveChannel(topic: ModelTopic, channel: ModelChannel, onAck?: () => void): void {
    channel.saved = channel.encode()
    this.#put(ENTRY.channel, topic, [channelHead(channel.name), channel.saved], onAck)
  }

  #put(
    kind: EntryKind,
    { epoch }: ModelTopic,
    parts: readonly Uint8Array[],
    onAck: (() => void) | undefined,
  ): void {
    const writer = this.#writer
    if (!writer.isRefusing || kind === ENTRY.batch) {
      writer.put(kind, epoch, parts, onAck && { replica: { acked: onAck }, end: 0 })
      return
    }
    const channels = writer.changes.addTopic(epoch)
    for (const name of this.topics.find(epoch)?.channels ?? []) channels.add(name)
    if (kind === ENTRY.channelGone) channels.add(Buffer.from(parts[0]!).toString())
  }
}

export const OWNER_RECORD: OwnerRecord = {
  key: 'k',
  node: 'n',
  nodeId: 1,
  tcp: '',
  http: '',
  version: '',
  format: 1,
  epochs: {},
  settled: [],
  adoptedUpTo: {},
  reselectedAt: {},
}

/** A clock that advances during work, so that long tasks yield. */
class WorkingClock extends SteppedClock {
  #workedMs = 0

  constructor() {
    super(new Timeline(0))
  }

  advance(ms: number): void {
    this.timeline.advance(ms)
  }

  override now(): number {
    this.#workedMs += 0.5
    return super.now() + this.#workedMs
  }
}
