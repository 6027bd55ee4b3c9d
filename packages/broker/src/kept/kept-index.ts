import { fieldsOf, HeaderFinder, isRecordTopic, MESSAGE_ID_BYTES } from '@tsq/protocol'

import type { ChannelLog } from '../channel/channel-log.ts'
import { RECORD_ID, splitRecord } from '../channel/finished/format.ts'
import { IdTable } from '../dedupe/id-table.ts'
import type { JsonValue } from '../json/json-value.ts'
import { ValueFinder } from '../json/value-finder.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'

/** How many entries are read per step. */
const STEP = 4_096
const DEAD_ID = new HeaderFinder('##dead_id')
const DROPPED_LETTER = new HeaderFinder('##finished_letter')

type OnPublishId = (sequence: number, earlier: number) => void

/** Finds a message's publish id, which is in its header unless `dedupe_by` is a JSON pointer. */
export function publishIdFinder(dedupeBy: string): ValueFinder {
  return new ValueFinder(dedupeBy === 'body' ? 'id' : dedupeBy, '##id')
}

/**
 * Maps publish ids and message ids to the latest dead letter or record that has them, in one log.
 * Nothing is stored for it: it reads the log, and continues where it has stopped.
 */
export class KeptIndex {
  readonly byPublishId: IdTable
  readonly byMessageId: IdTable
  readonly publishId: ValueFinder
  readonly #log: TopicLog
  readonly #kept: ChannelLog
  readonly #epoch: number
  readonly #dedupeBy: string
  readonly #messageId: HeaderFinder
  /** The dead letters whose publish id a later one has too, by that id. Undefined for records. */
  readonly #hidden: Map<string, number[]> | undefined
  #hiddenCount = 0
  /** The entries below are indexed. */
  #next = 0

  /** @param dedupeBy the setting of the topic that the messages come from. */
  constructor(topic: string, kept: ChannelLog, dedupeBy: string, seed: number) {
    this.#log = kept.view().log
    this.#kept = kept
    this.#epoch = kept.epoch
    this.#dedupeBy = dedupeBy
    this.#messageId = isRecordTopic(topic) ? RECORD_ID : DEAD_ID
    if (!isRecordTopic(topic)) this.#hidden = new Map()
    this.publishId = publishIdFinder(dedupeBy)
    const isKept = (sequence: number): boolean => kept.admin.isPending(sequence)
    this.byPublishId = new IdTable(seed, isKept)
    this.byMessageId = new IdTable(seed, isKept)
  }

  /** A seek can bring back entries that were left out. */
  isValidFor(kept: ChannelLog, dedupeBy: string): boolean {
    return kept === this.#kept && kept.epoch === this.#epoch && dedupeBy === this.#dedupeBy
  }

  get isComplete(): boolean {
    return this.#next >= this.#log.committedSequence
  }

  /**
   * Indexes some more entries.
   *
   * @param onPublishId called for each entry with a publish id, which is in {@link publishId}. It
   *   also gets the entry that had the id before, or 0.
   * @throws if a read fails. The next call tries again.
   */
  step(onPublishId: OnPublishId): void {
    const reader = new LogReader(this.#log, Infinity)
    this.#next = Math.max(this.#next, firstKeptIn(this.#kept))
    for (let i = 0; i < STEP && !this.isComplete && !reader.isPauseDue; i++) {
      const sequence = this.#next
      const found = reader.find(sequence)
      if (found.kind === 'gap' && found.error !== undefined) throw found.error
      this.#next =
        found.kind === 'gap' ? Math.min(found.next, this.#log.committedSequence) : sequence + 1
      if (found.kind === 'frame') this.#add(sequence, found, onPublishId)
    }
  }

  #add(sequence: number, found: FoundFrame, onPublishId: OnPublishId): void {
    if (!this.#kept.admin.isPending(sequence)) return
    const isIdInRecordBody = this.#messageId === RECORD_ID && fieldsOf(this.#dedupeBy).length > 0
    const { bytes, start, hasHeaders } = isIdInRecordBody ? splitRecord(found).frame : found
    const id = this.#messageId
    if (hasHeaders && id.findInFrame(bytes, start)) {
      const idEnd = Math.min(id.end, id.start + MESSAGE_ID_BYTES)
      const isKnown = this.byMessageId.find(bytes, id.start, idEnd) > 0
      // A replay has ended the message since it died. Dropping its old dead letter does not undo that.
      if (isKnown && id === RECORD_ID && DROPPED_LETTER.findInFrame(bytes, start)) return
      this.byMessageId.set(sequence)
    }
    if (!this.publishId.findInFrame(bytes, start, hasHeaders)) return
    const { value } = this.publishId
    const earlier = this.byPublishId.find(value.bytes, value.start, value.end)
    this.byPublishId.set(sequence)
    if (earlier > 0) this.#hide(keyOf(value), earlier)
    onPublishId(sequence, earlier)
  }

  #hide(key: string, sequence: number): void {
    if (this.#hidden === undefined || !this.#kept.admin.isPending(sequence)) return
    const sequences = this.#hidden.get(key)
    if (sequences === undefined) this.#hidden.set(key, [sequence])
    else sequences.push(sequence)
    this.#hiddenCount += 1
    this.#sweepHidden()
  }

  /** All dead letters with a publish id in canonical form. Some may be gone. */
  findAll(id: Buffer): number[] {
    const latest = this.byPublishId.find(id, 0, id.length)
    const hidden = this.#hidden?.get(id.toString('latin1')) ?? []
    return latest > 0 ? [...hidden, latest] : hidden
  }

  /** Keeps the hidden entries within twice the number of dead letters. */
  #sweepHidden(): void {
    const hidden = this.#hidden
    if (hidden === undefined || this.#hiddenCount <= 2 * this.#kept.pendingCount) return
    this.#hiddenCount = 0
    for (const [key, sequences] of hidden) {
      const kept = sequences.filter((sequence) => this.#kept.admin.isPending(sequence))
      if (kept.length === 0) hidden.delete(key)
      else hidden.set(key, kept)
      this.#hiddenCount += kept.length
    }
  }

  /** Frees the memory of some entries that are gone. */
  sweep(): void {
    this.byPublishId.sweep()
    this.byMessageId.sweep()
    this.#sweepHidden()
  }
}

/** The channel keeps nothing below this sequence number. */
export function firstKeptIn(kept: ChannelLog): number {
  const { window, log } = kept.view()
  const first = Math.min(window.skipSettled(0), window.held.next(), window.cursor)
  return log.holes.skip(Math.max(first, log.firstSequence))
}

/** An id as the key of a map. */
export function keyOf({ bytes, start, end }: JsonValue): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1')
}
