// Tracks what a stream holds and where, so that its head can be purged.
//
//   ├─ purge range ─┼─ purge range ─┼── … ──┼── the one being filled
//    topic 7: 1–900   topic 7: 900–1700, and 12–14 once more, copied forward
//    topic 9: 44–50

import { BATCH_HEADER_BYTES, emptyBatchHeader, Holes, readBatchHeader } from '@tsq/broker'

import {
  channelEpochIn,
  channelNameIn,
  EntryJoiner,
  type CompleteEntry,
} from '../record/entries.ts'
import { ENTRY, ENTRY_HEADER_BYTES, readRecord } from '../record/record.ts'
import type { SourceTopic } from './source.ts'

const PURGE_RANGE_BYTES = 4 * 1024 * 1024
/** Enough of an entry for the header of a batch, or the name of a channel. */
const ENTRY_PREFIX_BYTES = 256

/** A contiguous range of one topic's messages. */
export interface Messages {
  readonly from: number
  /** Exclusive. */
  readonly to: number
  readonly bytes: number
}

/** Adjacent records that are purged together. */
export class PurgeRange {
  /** The number of its last record. */
  last: number
  bytes: number
  /** Set if the remaining {@link messages} could not be copied forward, because they are unreadable on the local disk. */
  isOnlyCopy = false
  /** By topic epoch and range end. Old messages that were copied forward mix with new ones, so a topic may have many ranges. */
  readonly messages = new Map<number, Map<number, Messages>>()

  constructor(last: number, bytes: number) {
    this.last = last
    this.bytes = bytes
  }

  add(epoch: number, { from, to, bytes }: Messages): void {
    let ranges = this.messages.get(epoch)
    if (ranges === undefined) this.messages.set(epoch, (ranges = new Map<number, Messages>()))
    const before = ranges.get(from)
    ranges.delete(from)
    ranges.set(to, { from: before?.from ?? from, to, bytes: bytes + (before?.bytes ?? 0) })
  }

  /** Removes the messages that are in `later`, and adds the remaining ones to it. */
  subtract(later: Map<number, Holes>): void {
    for (const [epoch, ranges] of this.messages) {
      const known = later.get(epoch) ?? new Holes()
      later.set(epoch, known)
      for (const { from, to, bytes } of Array.from(ranges.values())) {
        ranges.delete(to)
        for (const [start, end] of known.outside(from, to)) {
          ranges.set(end, { from: start, to: end, bytes: (bytes * (end - start)) / (to - from) })
        }
        known.add(from, to)
      }
    }
  }
}

/** The record with the latest version of a topic's state, settings or checkpoint, or of the owner record. */
export interface RecordLocation {
  readonly record: number
  readonly bytes: number
  /** Set for checkpoints, unless the location is from a `.home` that lacks it. */
  readonly channelEpoch?: number | undefined
}

/** What the stream holds of one topic. */
export interface TopicIndex {
  /** The sequence number after the newest replicated message. */
  end: number
  state: RecordLocation | undefined
  settings: RecordLocation | undefined
  readonly channels: Map<string, RecordLocation>
}

/** Maps messages and metadata to the records that hold them, so that compaction knows what it may purge. */
export class StreamIndex {
  /** The latest owner record. */
  owner: RecordLocation | undefined
  /** The topics that the stream has, by epoch. */
  readonly topics = new Map<number, TopicIndex>()
  /** The last record that was added. */
  last = 0
  /** Whether the stream has every pending message. Otherwise some exist only on the local disk. */
  hasAll = false
  /** The epochs of topics that have joined the stream during this term, until it has their backlog. */
  readonly incomplete = new Set<number>()
  /** Increases when a topic or channel is added, a channel gets a new epoch, or the initial sync ends. */
  revision = 0
  /** Ascending. */
  purgeRanges: PurgeRange[] = []
  /**
   * By topic epoch, the bytes of the messages that were pending when compaction last looked, and of
   * all later ones.
   */
  heldBytes = new Map<number, number>()
  #isPurgeRangeOpen = false
  readonly #purgeRangeBytes: number
  readonly #entries = new EntryJoiner(ENTRY_PREFIX_BYTES)
  readonly #header = emptyBatchHeader()

  constructor(purgeRangeBytes = PURGE_RANGE_BYTES) {
    this.#purgeRangeBytes = purgeRangeBytes
  }

  get bytes(): number {
    return this.purgeRanges.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /**
   * Indexes a record that was acknowledged or read. Must be called for every record, in order.
   *
   * @param record valid only during the call.
   */
  add(number: number, record: Buffer): void {
    this.last = number
    if (!this.#isPurgeRangeOpen) this.purgeRanges.push(new PurgeRange(number, 0))
    const purgeRange = this.purgeRanges.at(-1)!
    purgeRange.last = number
    purgeRange.bytes += record.length
    this.#isPurgeRangeOpen = purgeRange.bytes < this.#purgeRangeBytes
    const read = readRecord(record)
    if (read === undefined) return
    for (const entry of this.#entries.take(number, read)) this.#addEntry(entry)
  }

  /**
   * Closes the purge range that is being filled.
   *
   * @returns the end of the last range up to which all entries are complete; 0 if there is none.
   */
  endPurgeRange(): number {
    this.#isPurgeRangeOpen = false
    const unfinished = this.#entries.firstUnfinished
    return this.purgeRanges.findLast(({ last }) => last < unfinished)?.last ?? 0
  }

  /**
   * Keeps only the latest location of each message. Must be called after reading a stream: messages that were copied forward
   * appear twice, and would be copied again.
   */
  dropOriginals(): void {
    const later = new Map<number, Holes>()
    for (const purgeRange of this.purgeRanges.toReversed()) purgeRange.subtract(later)
  }

  /** The sequence numbers of a topic that the stream holds. */
  messagesOf(epoch: number): Holes {
    const known = new Holes()
    for (const { messages } of this.purgeRanges) {
      for (const { from, to } of messages.get(epoch)?.values() ?? []) known.add(from, to)
    }
    return known
  }

  /** The ranges of a topic below `end` that have pending messages which the stream does not hold. */
  missing(topic: SourceTopic, end: number): [from: number, to: number][] {
    const known = this.messagesOf(topic.epoch)
    for (const [from, to] of topic.holes) known.add(from, to)
    return [...known.outside(1, end)].filter(([from, to]) => topic.hasPending(from, to))
  }

  /** Replaces {@link heldBytes}. @param pending by topic epoch, the pending bytes in the records up to `last`. */
  recount(pending: Map<number, number>, last: number): void {
    this.heldBytes = pending
    for (const { messages } of this.purgeRanges.filter((one) => one.last > last)) {
      for (const [epoch, ranges] of messages)
        for (const { bytes } of ranges.values()) this.#hold(epoch, bytes)
    }
  }

  #hold(epoch: number, bytes: number): void {
    this.heldBytes.set(epoch, (this.heldBytes.get(epoch) ?? 0) + bytes)
  }

  /** Drops the ranges up to this record, which have been purged. */
  purged(last: number): void {
    this.purgeRanges = this.purgeRanges.filter((purgeRange) => purgeRange.last > last)
  }

  /** The locations of all metadata, which must be rewritten before its record is purged. */
  locations(): RecordLocation[] {
    const locations = this.owner === undefined ? [] : [this.owner]
    for (const { state, settings, channels } of this.topics.values()) {
      if (state !== undefined) locations.push(state)
      if (settings !== undefined) locations.push(settings)
      locations.push(...channels.values())
    }
    return locations
  }

  #addEntry({ kind, topic: epoch, body, bytes, begunIn }: CompleteEntry): void {
    const location = { record: begunIn, bytes: bytes + ENTRY_HEADER_BYTES }
    switch (kind) {
      case ENTRY.owner:
      case ENTRY.stopped:
        this.owner = location
        break
      case ENTRY.topic:
        this.#topic(epoch).state = location
        break
      case ENTRY.settings:
        this.#topic(epoch).settings = location
        break
      case ENTRY.batch:
        this.#addBatch(epoch, body, location)
        break
      case ENTRY.channel: {
        const name = channelNameIn(body)
        if (name === undefined) break
        const { channels } = this.#topic(epoch)
        const channelEpoch = channelEpochIn(body.subarray(1 + name.length))
        if (channels.get(name)?.channelEpoch !== channelEpoch) this.revision += 1
        channels.set(name, { ...location, channelEpoch })
        break
      }
      case ENTRY.channelGone:
        this.topics.get(epoch)?.channels.delete(body.toString('latin1'))
        break
      case ENTRY.topicGone:
        this.topics.delete(epoch)
        // Readers drop its messages here. The epoch returns if `--replicated-topics` selects the topic again.
        for (const { messages } of this.purgeRanges) messages.delete(epoch)
        break
    }
  }

  #topic(epoch: number): TopicIndex {
    let topic = this.topics.get(epoch)
    if (topic === undefined) {
      topic = { end: 0, state: undefined, settings: undefined, channels: new Map() }
      this.topics.set(epoch, topic)
      this.revision += 1
    }
    return topic
  }

  #addBatch(epoch: number, body: Buffer, { record, bytes }: RecordLocation): void {
    const header = this.#header
    // The tail of a fragmented entry whose start was purged is not a valid batch.
    if (body.length < BATCH_HEADER_BYTES || !readBatchHeader(body, 0, header)) return
    const { firstSequence: from, count } = header
    const to = from + count
    const topic = this.#topic(epoch)
    topic.end = Math.max(topic.end, to)
    this.#hold(epoch, bytes)
    this.#purgeRangeWith(record).add(epoch, { from, to, bytes })
  }

  /** The range that contains the record, nearly always the last one. */
  #purgeRangeWith(record: number): PurgeRange {
    let at = this.purgeRanges.length - 1
    while (at > 0 && this.purgeRanges[at - 1]!.last >= record) at -= 1
    return this.purgeRanges[at]!
  }
}
