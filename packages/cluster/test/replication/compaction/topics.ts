// A model of the broker's topics and channels, mostly without message bodies: what is published, held, delivered and finished,
// what is on disk, and how it is reopened.

import {
  BATCH_HEADER_BYTES,
  type BatchHeader,
  decodeCheckpoint,
  encodeCheckpoint,
  FRESH_STATE,
  type NamedState,
  type Steps,
  UnsettledMessages,
} from '@tsq/broker'
import { frameBytesAt, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import type { BatchSink } from '../../../src/replication/reading/contents.ts'
import type { ReplicationSource, SourceTopic } from '../../../src/replication/stream/source.ts'
import { batchOf } from '../reading/entry-builders.ts'

/** Messages per segment. */
const SEGMENT = 4

export interface Message {
  readonly bytes: number
  /** Unix ms; 0 where it is not deferred. */
  readonly dueMs: number
  /** When it was written to the local disk. */
  readonly writtenMs: number
}

export class ModelChannel {
  readonly name: string
  cursor: number
  absorbed: number
  isPaused = false
  /** Delivered or deferred, and not finished. With their due times. */
  readonly unsettled = new Map<number, number>()
  /** The checkpoint on disk, and the one that a power cut leaves there. */
  saved: Buffer = Buffer.alloc(0)
  synced: Buffer = Buffer.alloc(0)

  constructor(name: string, cursor: number) {
    this.name = name
    this.cursor = cursor
    this.absorbed = cursor
  }

  hasPending(sequence: number, message: Message): boolean {
    if (this.unsettled.has(sequence)) return true
    return sequence >= this.cursor && !(message.dueMs > 0 && sequence < this.absorbed)
  }

  encode(): Buffer {
    const unsettled = new UnsettledMessages()
    for (const [sequence, dueMs] of [...this.unsettled].toSorted(([a], [b]) => a - b)) {
      unsettled.push(sequence, dueMs, 1)
    }
    const { cursor, absorbed, isPaused } = this
    const location = { cursor, absorbed, isPaused, epoch: 0 }
    return Buffer.concat(encodeCheckpoint({ ...location, unsettled, dropped: [] }))
  }

  restore(content: Buffer): void {
    const { cursor, absorbed, isPaused, unsettled } = decodeCheckpoint(content)!
    this.cursor = cursor
    this.absorbed = absorbed
    this.isPaused = isPaused
    for (let i = 0; i < unsettled.length; i++) {
      this.unsettled.set(unsettled.sequence[i]!, unsettled.dueMs[i]!)
    }
    this.saved = content
    this.synced = content
  }
}

export class ModelTopic implements SourceTopic {
  readonly name: string
  readonly epoch: number
  isPaused = false
  /** The first message that no channel has received. */
  released = 1
  /** The oldest message that the local log may have. */
  first = 1
  end = 1
  /** Sequence numbers that an operator dropped, or that were never used. */
  holes: (readonly [number, number])[] = []
  readonly log = new Map<number, Message>()
  readonly unsyncedSinceMs = Infinity
  /** Messages that the disk has lost without the broker noticing. */
  readonly unreadable = new Set<number>()
  readonly channelsByName = new Map<string, ModelChannel>()
  /** A channel was created since the state was written. */
  hasUnnamedChannel = false
  /** The number of settings changes, which stands in for their content; 0 for none. Synced at once. */
  set = 0
  /** What `topic.json` holds. It is synced whenever it is written. */
  saved: NamedState

  constructor(name: string, epoch: number) {
    this.name = name
    this.epoch = epoch
    this.saved = this.#state()
  }

  get channels(): Iterable<string> {
    return this.channelsByName.keys()
  }

  // ---- Messages -------------------------------------------------------------------------------------------------

  publish(count: number, message: Message): void {
    for (let i = 0; i < count; i++) this.log.set(this.end + i, message)
    this.end += count
    this.release()
  }

  /** Gives the channels what the topic has held back. */
  release(): void {
    if (this.isPaused || this.channelsByName.size === 0) return
    this.released = this.end
    for (const channel of this.channelsByName.values()) this.absorb(channel)
  }

  absorb(channel: ModelChannel): void {
    for (let sequence = channel.absorbed; sequence < this.released; sequence++) {
      const dueMs = this.log.get(sequence)?.dueMs ?? 0
      if (dueMs > 0) channel.unsettled.set(sequence, dueMs)
    }
    channel.absorbed = Math.max(channel.absorbed, this.released)
  }

  /** Delivers the next message for the first time. */
  take(channel: ModelChannel): void {
    while (channel.cursor < this.released) {
      const sequence = channel.cursor
      channel.cursor += 1
      const message = this.log.get(sequence)
      if (message === undefined || message.dueMs > 0) continue
      channel.unsettled.set(sequence, 0)
      return
    }
  }

  /** Deletes the segments that no channel needs. */
  deleteUnneeded(): void {
    for (let start = this.first; start + SEGMENT <= this.end; start += SEGMENT) {
      if (this.hasPending(start, start + SEGMENT)) continue
      for (let i = start; i < start + SEGMENT; i++) this.log.delete(i)
    }
    while (this.first + SEGMENT <= this.end && !this.#hasAny(this.first, this.first + SEGMENT)) {
      this.first += SEGMENT
    }
    this.holes = this.holes.filter(([, to]) => to > this.first)
  }

  #hasAny(from: number, to: number): boolean {
    for (let sequence = from; sequence < to; sequence++) if (this.log.has(sequence)) return true
    return false
  }

  // ---- Operating ------------------------------------------------------------------------------------------------

  channel(name: string): ModelChannel {
    const channel = new ModelChannel(name, Math.max(this.released, this.first))
    this.channelsByName.set(name, channel)
    this.release()
    return channel
  }

  setPaused(isPaused: boolean): void {
    this.isPaused = isPaused
    this.release()
  }

  /** Drops the messages that no channel has received. */
  empty(): void {
    if (this.channelsByName.size > 0) this.addHole(this.released, this.end)
    this.released = this.end
  }

  addHole(from: number, to: number): void {
    if (from >= to) return
    this.holes.push([from, to])
    for (let sequence = from; sequence < to; sequence++) this.log.delete(sequence)
  }

  /** Skips sequence numbers. */
  skipTo(end: number): void {
    this.addHole(this.end, end)
    this.end = Math.max(this.end, end)
    this.release()
  }

  emptyChannel(channel: ModelChannel): void {
    channel.unsettled.clear()
    channel.cursor = Math.max(this.released, channel.cursor)
    channel.absorbed = Math.max(channel.absorbed, this.released)
  }

  // ---- The replication source -------------------------------------------------------------------------------------

  hasPending(from: number, to: number): boolean {
    for (let sequence = from; sequence < to; sequence++) if (this.#isPending(sequence)) return true
    return false
  }

  #isPending(sequence: number): boolean {
    const message = this.log.get(sequence)
    if (message === undefined) return false
    if (this.channelsByName.size === 0) return sequence >= this.released
    for (const channel of this.channelsByName.values()) {
      if (channel.hasPending(sequence, message)) return true
    }
    return false
  }

  /** Whether a channel has yet to receive or finish it. */
  pendingFor(name: string, sequence: number): boolean {
    const message = this.log.get(sequence)
    return (
      message !== undefined && this.channelsByName.get(name)?.hasPending(sequence, message) === true
    )
  }

  #state(): NamedState {
    const { name, epoch, isPaused, released, first, holes } = this
    const channels = [...this.channelsByName.keys()]
    const all = [[1, first] as const, ...holes]
    return {
      ...FRESH_STATE,
      name,
      epoch,
      isPaused,
      releasedSequence: released,
      holes: all,
      channels,
    }
  }

  state(): Buffer {
    return Buffer.from(JSON.stringify(this.#state()))
  }

  settings(): Buffer | undefined {
    const { set } = this
    if (set === 0) return undefined
    return Buffer.from(JSON.stringify({ version: 1, topic: { set }, channels: {} }))
  }

  saveState(): Buffer {
    this.saved = this.#state()
    this.hasUnnamedChannel = false
    return Buffer.from(JSON.stringify(this.saved))
  }

  *checkpoint(name: string): Steps<readonly Uint8Array[] | undefined> {
    const channel = this.channelsByName.get(name)
    if (channel === undefined) return undefined
    const content = channel.encode()
    const { saved } = channel
    yield
    const isOutdated = this.channelsByName.get(name) !== channel || channel.saved !== saved
    return isOutdated ? undefined : [content]
  }

  get pendingFrom(): number {
    return this.end
  }

  count(from: number, to: number): number {
    let count = 0
    for (let sequence = from; sequence < to; sequence++) if (this.log.has(sequence)) count += 1
    return count
  }

  bytes(from: number, to: number): number {
    let bytes = 0
    for (let sequence = from; sequence < to; sequence++) {
      const message = this.log.get(sequence)
      if (message !== undefined) bytes += message.bytes + MESSAGE_BODY_OFFSET
    }
    return bytes
  }

  *batches(from: number, to: number): Iterable<Buffer> {
    for (let start = from; start < to; start++) {
      const message = this.log.get(start)
      if (message === undefined || this.unreadable.has(start)) continue
      let end = start + 1
      while (end < to && this.log.get(end) === message && !this.unreadable.has(end)) end += 1
      yield batchOfMessages(start, end - start, message)
      start = end - 1
    }
  }
}

export function batchOfMessages(from: number, count: number, { bytes, dueMs }: Message): Buffer {
  return batchOf(from, Array.from<Buffer>({ length: count }).fill(Buffer.alloc(bytes)), dueMs)
}

/** What a topic is opened from: the files of its folder. */
export interface TopicFiles {
  readonly state: NamedState
  readonly set: number
  readonly channels: ReadonlyMap<string, Buffer>
  readonly log: ReadonlyMap<number, Message>
}

/** Opens a topic as a restart does. */
export function openTopic({ state, set, channels, log }: TopicFiles): ModelTopic {
  const topic = new ModelTopic(state.name, state.epoch)
  topic.set = set
  const sequences = [...log.keys()].toSorted((a, b) => a - b)
  topic.end = (sequences.at(-1) ?? 0) + 1
  topic.first = sequences[0] ?? topic.end
  let next = topic.first
  for (const sequence of sequences) {
    topic.log.set(sequence, log.get(sequence)!)
    topic.addHole(next, sequence)
    next = sequence + 1
  }
  let end = Math.max(topic.end, state.releasedSequence)
  for (const [from, to] of state.holes) {
    topic.addHole(from, to)
    end = Math.max(end, to)
  }
  topic.isPaused = state.isPaused
  for (const name of new Set([...state.channels, ...channels.keys()])) {
    const channel = new ModelChannel(name, topic.first)
    topic.channelsByName.set(name, channel)
    const content = channels.get(name)
    channel.restore(content ?? channel.encode())
    // What the log no longer has was settled after the checkpoint.
    for (const sequence of channel.unsettled.keys()) {
      if (!topic.log.has(sequence)) channel.unsettled.delete(sequence)
    }
    end = Math.max(end, channel.cursor, channel.absorbed)
  }
  topic.skipTo(end)
  const isHeld = topic.isPaused || topic.channelsByName.size === 0
  topic.released = isHeld ? Math.max(state.releasedSequence, topic.first) : topic.end
  for (const channel of topic.channelsByName.values()) topic.absorb(channel)
  topic.saved = state
  return topic
}

/** The topics of one process. */
export class ModelTopics implements ReplicationSource {
  readonly byEpoch = new Map<number, ModelTopic>()

  topics(): Iterable<ModelTopic> {
    return this.byEpoch.values()
  }

  find(epoch: number): ModelTopic | undefined {
    return this.byEpoch.get(epoch)
  }
}

/** The messages that are read from a stream. */
export class ReadMessages implements BatchSink {
  readonly byTopic = new Map<number, Map<number, Message>>()

  take(topic: number, batch: Buffer, { firstSequence, count, dueMs }: BatchHeader): void {
    let log = this.byTopic.get(topic)
    if (log === undefined) this.byTopic.set(topic, (log = new Map<number, Message>()))
    const bytes = frameBytesAt(batch, BATCH_HEADER_BYTES) - MESSAGE_BODY_OFFSET
    const message: Message = { bytes, dueMs, writtenMs: 0 }
    for (let i = 0; i < count; i++) log.set(firstSequence + i, message)
  }

  drop(topic: number): void {
    this.byTopic.delete(topic)
  }

  clear(): void {
    this.byTopic.clear()
  }
}
