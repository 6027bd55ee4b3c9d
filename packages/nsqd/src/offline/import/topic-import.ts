import path from 'node:path'
import { setImmediate } from 'node:timers/promises'

import {
  doAll,
  FRESH_STATE,
  type LogFiles,
  openDraftLog,
  type TopicFolder,
  type TopicLog,
} from '@tsq/broker'
import {
  idPrefix,
  EPOCH_LIMIT,
  MESSAGE_FRAME_HEADER_BYTES,
  readUint32,
  type TimestampNs,
} from '@tsq/protocol'

import { SystemClock } from '../../system/system-clock.ts'
import { Backlog, type BacklogMessage, TOPIC_QUEUE } from './backlog.ts'
import { ChannelImport } from './channel-import.ts'
import { RecordReader } from './nsq/record-reader.ts'
import { LENGTH_BYTES, RECORD_HEADER_BYTES } from './nsq/record-scanner.ts'
import type { TopicPlan } from './plan.ts'
import type { TopicRecord } from './records.ts'
import { checkSpace } from './space.ts'

const COMMIT_BYTES = 1024 * 1024
/** Yields to the event loop after this many messages. */
const MESSAGES_PER_SLICE = 20_000

/** The sections of the new log: messages before all cursors, those of channels, and those the topic had not given to channels. */
const SECTIONS = ['delivered', 'channels', 'topic'] as const
type Section = (typeof SECTIONS)[number]

interface TopicImportContext {
  readonly files: LogFiles
  readonly nodeId: number
  readonly maxBytesPerFile: number
  /** Gets the bytes done by each step. Each byte counts twice, when read and when written. */
  readonly onStep: (bytes: number) => void
}

/**
 * Turns the queues of a topic into one log and a checkpoint for each channel. The folder is a draft,
 * which the caller makes a topic by renaming it. See docs/dev/backups.md#importing-nsqs-data.
 */
export class TopicImport implements Disposable {
  readonly #folder: TopicFolder
  readonly #plan: TopicPlan
  readonly #context: TopicImportContext
  readonly #prefix: number
  readonly #backlog: Backlog
  readonly #reader: RecordReader
  readonly #channels: readonly ChannelImport[]
  #lastTimestamp: TimestampNs | undefined

  constructor(folder: TopicFolder, plan: TopicPlan, context: TopicImportContext) {
    this.#folder = folder
    this.#plan = plan
    this.#context = context
    this.#prefix = idPrefix(context.nodeId, folder.epoch % EPOCH_LIMIT)
    this.#backlog = new Backlog(path.join(folder.path, 'sorting.tmp'))
    this.#reader = new RecordReader(this.#backlog.files)
    this.#channels = plan.channels.map(() => new ChannelImport())
  }

  /** @throws errors of the file system. */
  async run(): Promise<TopicRecord> {
    const { files, maxBytesPerFile } = this.#context
    await this.#index()
    const { counts, bytes } = await this.#measure()
    checkSpace(files, this.#folder.path, `topic ${this.#plan.name}`, bytes)
    const log = openDraftLog(this.#folder.path, {
      files,
      clock: new SystemClock(),
      maxBytesPerFile,
    })
    try {
      for (const section of SECTIONS) await this.#copy(log, section, counts[section])
    } finally {
      await log.close()
    }
    if (log.failure !== undefined) throw log.failure
    return this.#finish(log.endSequence, log.endSequence - counts.topic)
  }

  async #index(): Promise<void> {
    const { queues, channels } = this.#plan
    for (const { channel, files } of queues) {
      const index =
        channel === undefined ? TOPIC_QUEUE : channels.findIndex(({ name }) => name === channel)
      for (const file of files) {
        for (const bytes of this.#backlog.addFile(file, index)) await this.#endStep(bytes)
      }
    }
  }

  /** The number of messages in each section, and the size of their frames. */
  async #measure(): Promise<{ counts: Record<Section, number>; bytes: number }> {
    const counts = { delivered: 0, channels: 0, topic: 0 }
    let bytes = 0
    let seen = 0
    for (const message of this.#backlog.messages()) {
      counts[sectionOf(message)] += 1
      bytes += message.recordBytes - RECORD_HEADER_BYTES + MESSAGE_FRAME_HEADER_BYTES
      if (++seen % MESSAGES_PER_SLICE === 0) await this.#endStep(0)
    }
    return { counts, bytes }
  }

  async #copy(log: TopicLog, section: Section, count: number): Promise<void> {
    if (count === 0) return
    const end = log.endSequence + count
    let bytes = 0
    let seen = 0
    for (const message of this.#backlog.messages()) {
      if (sectionOf(message) === section) {
        this.#append(log, message)
        bytes += message.records * message.recordBytes
      }
      const isDone = log.endSequence === end
      if (!isDone && bytes < COMMIT_BYTES && ++seen % MESSAGES_PER_SLICE !== 0) continue
      log.commit()
      if (log.failure !== undefined) throw log.failure
      await this.#endStep(bytes)
      if (isDone) return
      bytes = 0
    }
    throw new Error(`the index of topic ${this.#plan.name} has changed during the import`)
  }

  #endStep(bytes: number): Promise<void> {
    this.#context.onStep(bytes)
    return setImmediate()
  }

  #append(log: TopicLog, message: BacklogMessage): void {
    const record = this.#reader.read(message.fileIndex, message.offset, message.recordBytes)
    const timestamp: TimestampNs = {
      high: readUint32(record, LENGTH_BYTES),
      low: readUint32(record, LENGTH_BYTES + 4),
    }
    this.#lastTimestamp = timestamp
    const sequence = log.endSequence
    log.append(record, RECORD_HEADER_BYTES, record.length, timestamp, this.#prefix, 0)
    if (message.isInTopic) return
    for (let i = 0; i < message.channelCount; i++) {
      this.#channels[message.channels[i]!]!.add(sequence, message.attempts[i]!)
    }
  }

  #finish(end: number, topicStart: number): TopicRecord {
    const channels = this.#plan.channels.map(({ name, isPaused }, i) => {
      const channel = this.#channels[i]!
      doAll(this.#folder.writeChannelInSteps(name, channel.encode(topicStart, isPaused), true))
      return { name, pending: channel.count + end - topicStart }
    })
    this.#folder.writeState({
      ...FRESH_STATE,
      isPaused: this.#plan.isPaused,
      releasedSequence: topicStart,
      idPrefixes: [this.#prefix],
      channels: channels.map(({ name }) => name),
    })
    return {
      name: this.#plan.name,
      messages: end - 1,
      channels,
      unread: this.#backlog.unread,
      lastTimestamp: this.#lastTimestamp,
    }
  }

  [Symbol.dispose](): void {
    this.#reader.close()
    this.#backlog[Symbol.dispose]()
  }
}

function sectionOf({ isInTopic, wasDelivered }: BacklogMessage): Section {
  if (isInTopic) return 'topic'
  return wasDelivered ? 'delivered' : 'channels'
}
