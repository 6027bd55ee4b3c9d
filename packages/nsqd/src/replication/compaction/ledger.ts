// What a stream holds, and where, so that its head can be purged.
//
//   ├── stretch ────┼── stretch ────┼── … ──┼── the one being filled
//    topic 7: 1–900   topic 7: 900–1700, and 12–14 once more, copied forward
//    topic 9: 44–50

import { BATCH_HEADER_BYTES, emptyBatchHeader, Holes, readBatchHeader } from '@tsq/broker'

import { channelEpochIn, channelNameIn, EntryJoiner, type WholeEntry } from '../record/entries.ts'
import { ENTRY, ENTRY_HEADER_BYTES, readRecord } from '../record/record.ts'
import type { KeptTopic } from './kept.ts'

const STRETCH_BYTES = 4 * 1024 * 1024
/** Enough of an entry for the header of a batch, or the name of a channel. */
const KEPT_BYTES = 256

/** Messages of one topic, without gaps. */
export interface Messages {
  readonly from: number
  /** Exclusive. */
  readonly to: number
  readonly bytes: number
}

/** Neighbouring records, which are purged together. */
export class Stretch {
  /** The number of its last record. */
  last: number
  bytes: number
  /** Whether all that is left in {@link messages} could not be copied forward, since the own disk has lost it. */
  isOnlyCopy = false
  /** By topic and end. Copies of old messages stand beside new ones, so a topic may have many ranges. */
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

  /** Forgets the messages that are in `later`, and adds the others there. */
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

/** Where something was last written that counts until it is written again. */
export interface Place {
  readonly record: number
  readonly bytes: number
  /** Of a checkpoint. Missing in files of older versions. */
  readonly channelEpoch?: number | undefined
}

/** What the stream says of a topic. */
export interface TopicPlaces {
  /** Behind the newest message that the stream was given. */
  end: number
  state: Place | undefined
  settings: Place | undefined
  readonly channels: Map<string, Place>
}

/** Knows what stands where in a stream. */
export class Ledger {
  /** Where a term last began or ended. */
  owner: Place | undefined
  /** The topics that the stream has, by epoch. */
  readonly topics = new Map<number, TopicPlaces>()
  /** The last record that was added. */
  last = 0
  /** Whether the stream was given every message that is pending. Otherwise some are on the own disk alone. */
  hasAll = false
  /** Increases when a topic or channel is added, a channel gets a new epoch, or the initial sync ends. */
  revision = 0
  /** Ascending. */
  stretches: Stretch[] = []
  #isStretchOpen = false
  readonly #stretchBytes: number
  readonly #entries = new EntryJoiner(KEPT_BYTES)
  readonly #header = emptyBatchHeader()

  constructor(stretchBytes = STRETCH_BYTES) {
    this.#stretchBytes = stretchBytes
  }

  get bytes(): number {
    return this.stretches.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /**
   * Takes a record that is acknowledged, or was read. All must come, in order.
   *
   * @param record lent for the call.
   */
  add(number: number, record: Buffer): void {
    this.last = number
    if (!this.#isStretchOpen) this.stretches.push(new Stretch(number, 0))
    const stretch = this.stretches.at(-1)!
    stretch.last = number
    stretch.bytes += record.length
    this.#isStretchOpen = stretch.bytes < this.#stretchBytes
    const read = readRecord(record)
    if (read === undefined) return
    for (const entry of this.#entries.take(number, read)) this.#addEntry(entry)
  }

  /**
   * Ends the stretch that is being filled.
   *
   * @returns the end of the last stretch up to which all entries are whole; 0 where there is none.
   */
  endStretch(): number {
    this.#isStretchOpen = false
    const unfinished = this.#entries.firstUnfinished
    return this.stretches.findLast(({ last }) => last < unfinished)?.last ?? 0
  }

  /**
   * Lets each message count where it stands last. Must be called once a stream is read: what was copied forward is there twice, and
   * would be copied again.
   */
  dropOriginals(): void {
    const later = new Map<number, Holes>()
    for (const stretch of this.stretches.toReversed()) stretch.subtract(later)
  }

  /** The ranges of a topic below `end` that have pending messages which the stream does not hold. */
  missing(topic: KeptTopic, end: number): [from: number, to: number][] {
    const known = new Holes()
    for (const { messages } of this.stretches) {
      for (const { from, to } of messages.get(topic.epoch)?.values() ?? []) known.add(from, to)
    }
    for (const [from, to] of topic.holes) known.add(from, to)
    return [...known.outside(1, end)].filter(([from, to]) => topic.hasPending(from, to))
  }

  /** The records up to this one were purged. */
  purged(last: number): void {
    this.stretches = this.stretches.filter((stretch) => stretch.last > last)
  }

  /** Where everything was last written that has to be written again before its record is purged. */
  places(): Place[] {
    const places = this.owner === undefined ? [] : [this.owner]
    for (const { state, settings, channels } of this.topics.values()) {
      if (state !== undefined) places.push(state)
      if (settings !== undefined) places.push(settings)
      places.push(...channels.values())
    }
    return places
  }

  #addEntry({ kind, topic: epoch, body, bytes, begunIn }: WholeEntry): void {
    const place = { record: begunIn, bytes: bytes + ENTRY_HEADER_BYTES }
    switch (kind) {
      case ENTRY.owner:
      case ENTRY.stopped:
        this.owner = place
        break
      case ENTRY.topic:
        this.#topic(epoch).state = place
        break
      case ENTRY.settings:
        this.#topic(epoch).settings = place
        break
      case ENTRY.batch:
        this.#addBatch(epoch, body, place)
        break
      case ENTRY.channel: {
        const name = channelNameIn(body)
        if (name === undefined) break
        const { channels } = this.#topic(epoch)
        const channelEpoch = channelEpochIn(body.subarray(1 + name.length))
        if (channels.get(name)?.channelEpoch !== channelEpoch) this.revision += 1
        channels.set(name, { ...place, channelEpoch })
        break
      }
      case ENTRY.channelGone:
        this.topics.get(epoch)?.channels.delete(body.toString('latin1'))
        break
      case ENTRY.topicGone:
        this.topics.delete(epoch)
        // Readers drop its messages here. The epoch returns if `--replicated-topics` selects the topic again.
        for (const { messages } of this.stretches) messages.delete(epoch)
        break
    }
  }

  #topic(epoch: number): TopicPlaces {
    let topic = this.topics.get(epoch)
    if (topic === undefined) {
      topic = { end: 0, state: undefined, settings: undefined, channels: new Map() }
      this.topics.set(epoch, topic)
      this.revision += 1
    }
    return topic
  }

  #addBatch(epoch: number, body: Buffer, { record, bytes }: Place): void {
    const header = this.#header
    // The rest of a cut one whose beginning was purged is no batch.
    if (body.length < BATCH_HEADER_BYTES || !readBatchHeader(body, 0, header)) return
    const { firstSequence: from, count } = header
    const to = from + count
    const topic = this.#topic(epoch)
    topic.end = Math.max(topic.end, to)
    this.#stretchWith(record).add(epoch, { from, to, bytes })
  }

  /** The first that ends at or behind the record. It is nearly always the last one. */
  #stretchWith(record: number): Stretch {
    let at = this.stretches.length - 1
    while (at > 0 && this.stretches[at - 1]!.last >= record) at -= 1
    return this.stretches[at]!
  }
}
