import { type BatchHeader, decodeCheckpoint, type MemoryFiles } from '@tsq/broker'

import { Contents } from '../../../src/replication/reading/contents.ts'
import { readStateFile } from '../../../src/replication/stream/state-file.ts'
import { StreamIndex } from '../../../src/replication/stream/stream-index.ts'
import { readRecord } from '../../../src/replication/record/record.ts'
import { emptyDisk, HARSHEST_CUT } from '../disks.ts'
import { FILE, Owner, type Setting, PURGE_RANGE_BYTES, SYNC_TIMEOUT_MS } from './owner.ts'
import { type Message, ModelTopics, openTopic, ReadMessages } from './topics.ts'

/** Starts a new node with a new stream. */
export function startNew(setting: Setting): Owner {
  const streamIndex = new StreamIndex(PURGE_RANGE_BYTES)
  const number = setting.take()
  streamIndex.add(number, setting.cluster.records.get(number)!)
  return new Owner(setting, new ModelTopics(), streamIndex, {
    files: emptyDisk(setting.clock),
    record: number,
  })
}

/** Reads a stream in small pages, from its first record up to the new claim. */
export class Takeover {
  readonly term: number
  readonly #setting: Setting
  readonly #own: number
  #streamIndex = new StreamIndex(PURGE_RANGE_BYTES)
  readonly #messages = new ReadMessages()
  readonly #contents = new Contents(this.#messages)
  #next: number

  constructor(setting: Setting) {
    this.#setting = setting
    this.#own = setting.take()
    this.term = setting.term
    this.#next = setting.cluster.first
  }

  /** Returns the new owner once everything is read. */
  read(count: number): Owner | undefined {
    const { cluster } = this.#setting
    if (this.#next < cluster.first) {
      // A purge from the previous owner arrived late.
      this.#contents.clear()
      this.#streamIndex = new StreamIndex(PURGE_RANGE_BYTES)
      this.#next = cluster.first
    }
    for (let i = 0; i < count && this.#next <= this.#own; i++, this.#next++) {
      const record = cluster.records.get(this.#next)!
      this.#streamIndex.add(this.#next, record)
      this.#contents.take(this.#next, readRecord(record)!)
    }
    return this.#next > this.#own ? this.#open() : undefined
  }

  #open(): Owner {
    const topics = topicsIn(this.#contents, this.#messages)
    const { model } = this.#setting
    model.check(topics)
    model.found(topics, true)
    return new Owner(this.#setting, topics, this.#streamIndex)
  }
}

/** What a new owner would restore now. */
export function topicsIn(contents: Contents, messages: ReadMessages): ModelTopics {
  const topics = new ModelTopics()
  for (const [epoch, { state, settings, channels }] of contents.topics) {
    if (state === undefined) continue
    const parsed = settings && (JSON.parse(settings.toString()) as { topic: { set: number } })
    const set = parsed?.topic.set ?? 0
    const log = messages.byTopic.get(epoch) ?? new Map<number, Message>()
    topics.byEpoch.set(epoch, openTopic({ state, set, channels, log }))
  }
  return topics
}

export function readStream({ cluster }: Setting): ModelTopics {
  const messages = new ReadMessages()
  const contents = new Contents(messages)
  for (const [number, record] of cluster.records) contents.take(number, readRecord(record)!)
  return topicsIn(contents, messages)
}

/** Takes only what a log can append. */
class Appended extends ReadMessages {
  readonly #ends: Map<number, number>

  constructor(ends: Map<number, number>) {
    super()
    this.#ends = ends
  }

  override take(topic: number, batch: Buffer, header: BatchHeader): void {
    const { firstSequence, count } = header
    if (firstSequence < (this.#ends.get(topic) ?? 1)) return
    this.#ends.set(topic, firstSequence + count)
    super.take(topic, batch, header)
  }
}

/** Starts a killed owner again, on its own disk. */
export function startAgain(
  setting: Setting,
  dead: Owner,
  disk: MemoryFiles,
  isPowerCut: boolean,
): Owner {
  const { cluster, model, clock } = setting
  const files = isPowerCut ? disk.afterPowerCut(HARSHEST_CUT) : disk.clone()
  const known = readStateFile(files, FILE, new StreamIndex(PURGE_RANGE_BYTES))!
  const syncedMs = isPowerCut ? clock.now() - SYNC_TIMEOUT_MS : Infinity
  const logs = new Map<number, Map<number, Message>>()
  const ends = new Map<number, number>()
  for (const [epoch, { log }] of dead.topics.byEpoch) {
    const left = new Map([...log].filter(([, { writtenMs }]) => writtenMs <= syncedMs))
    logs.set(epoch, left)
    ends.set(epoch, Math.max(0, ...left.keys()) + 1)
  }
  const messages = new Appended(ends)
  const contents = new Contents(messages)
  const own = setting.take()
  for (let number = Math.max(known.record + 1, cluster.first); number <= own; number++) {
    const record = cluster.records.get(number)!
    known.streamIndex.add(number, record)
    contents.take(number, readRecord(record)!)
  }
  const topics = new ModelTopics()
  for (const [epoch, old] of dead.topics.byEpoch) {
    const log = logs.get(epoch)!
    for (const [sequence, message] of messages.byTopic.get(epoch) ?? []) log.set(sequence, message)
    const channels = new Map<string, Buffer>()
    for (const [name, { saved, synced }] of old.channelsByName) {
      const read = contents.topics.get(epoch)?.channels.get(name)
      channels.set(name, laterCheckpoint(isPowerCut ? synced : saved, read))
    }
    const topic = openTopic({ state: old.saved, set: old.set, channels, log })
    // The sequence numbers of lost messages are not reused.
    topic.skipTo(old.end + 1)
    topics.byEpoch.set(epoch, topic)
  }
  model.check(topics)
  model.found(topics, false)
  return new Owner(setting, topics, known.streamIndex, { files, record: known.record })
}

/** A power cut may have left an old one on disk. */
function laterCheckpoint(own: Buffer, read: Buffer | undefined): Buffer {
  if (read === undefined) return own
  const a = decodeCheckpoint(own)!
  const b = decodeCheckpoint(read)!
  const isReadLater =
    b.cursor - a.cursor || b.absorbed - a.absorbed || a.unsettled.length - b.unsettled.length
  return isReadLater > 0 ? read : own
}
