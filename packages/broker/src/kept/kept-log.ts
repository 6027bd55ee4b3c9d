import { type ChannelName, isRecordTopic } from '@tsq/protocol'

import { KEPT } from '../base/dead-letter-names.ts'
import type { Steps } from '../base/steps.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import type { CompactedPart } from '../compaction/compacted-part.ts'
import type { JsonValue } from '../json/json-value.ts'
import { BATCH_SPAN_MS } from '../log/batch.ts'
import type { SegmentView } from '../log/readable-log.ts'
import type { PartState } from '../part/part-state.ts'
import type { ChannelValues } from '../settings/table.ts'
import type { TopicState } from '../storage/stored-state.ts'
import type { Clock } from '../time/clock.ts'
import { SequenceSet } from '../window/sequence-set.ts'
import { firstKeptIn, KeptIndex, keyOf } from './kept-index.ts'
import { NeededRecords } from './needed-records.ts'

/** How many reused ids are remembered while the index is incomplete. */
const MAX_UNCHECKED = 1_000_000
/** Every save writes all ranges of outdated entries, so more than this many are saved less often. */
const SAVED_RANGES_PER_SECOND = 5_000
/** So that a series of deaths causes few writes. */
const DEAD_PARENT_SAVE_MS = 3_600_000
const REREAD_MS = 4_000
const WARN_INTERVAL_MS = 60_000

interface KeptPart extends PartState, Pick<CompactedPart, 'saver' | 'deleteUnneeded'> {
  readonly isExiting: boolean
}

/** What a log of finished records asks about the channel that they are from. */
interface RecordUses {
  /** The Unix time from which a parent needs the records; Infinity if none does. */
  readonly neededFromMs: () => number
  readonly holdsResults: () => boolean
}

/**
 * What a log of dead letters or of finished records has beyond any other log.
 * See docs/dev/jobs.md#finding-a-record-by-its-id.
 */
export class KeptLog {
  /** Some records were given up until this time, in Unix ms; 0 if none was. */
  missingUntilMs: number
  /** For dead letters: when a parent has last died, in Unix ms and up to an hour late; 0 if none has. */
  parentDiedMs: number
  readonly needed: NeededRecords
  readonly #part: KeptPart
  readonly #clock: Clock
  readonly #random: () => number
  readonly #holdsResults: () => boolean
  /** The entries that their publish id no longer finds, since a later message has used it. */
  #outdated = new SequenceSet()
  /** How many ranges of them were saved last. */
  #savedRanges = 0
  #isSaveDelayed = false
  /** Ids that were reused while the index was incomplete, each with this log's end at that time. */
  readonly #unchecked = new Map<string, number>()
  #keptForMs: number | undefined
  #index: KeptIndex | undefined
  #isIndexing = false
  #nextWarningMs = 0

  constructor(
    part: KeptPart,
    host: { readonly clock: Clock; readonly random: () => number },
    stored: TopicState,
    { neededFromMs, holdsResults }: RecordUses,
  ) {
    this.#holdsResults = holdsResults
    this.needed = new NeededRecords(part.log, neededFromMs)
    this.#part = part
    this.#clock = host.clock
    this.#random = host.random
    for (const [from, to] of stored.outdated ?? []) this.#outdated.addRange(from, to)
    this.#keptForMs = stored.keptForMs
    this.missingUntilMs = stored.missingUntilMs ?? 0
    this.parentDiedMs = stored.parentDiedMs ?? 0
  }

  get channel(): ChannelLog | undefined {
    return this.#part.isExiting ? undefined : this.#part.channels.get(KEPT)
  }

  /** How many entries it keeps, including those that a partition has yet to replicate and release to its channel. */
  get count(): number {
    const { channel } = this
    if (channel === undefined) return 0
    const { log, releasedSequence } = this.#part
    return channel.pendingCount + log.countBetween(releasedSequence, log.committedSequence)
  }

  /** Its fields of `topic.json`. */
  state(): Partial<TopicState> {
    const { firstSequence } = this.#part.log
    if (this.#outdated.next() < firstSequence) this.#outdated = this.#outdated.slice(firstSequence)
    const outdated = [...this.#outdated.ranges()]
    this.#savedRanges = outdated.length
    return {
      ...(outdated.length > 0 && { outdated }),
      ...(this.#keptForMs !== undefined && { keptForMs: this.#keptForMs }),
      ...(this.parentDiedMs > 0 && { parentDiedMs: this.parentDiedMs }),
      ...(this.missingUntilMs > 0 && { missingUntilMs: this.missingUntilMs }),
    }
  }

  #save(): void {
    if (this.channel !== undefined) this.#part.saver.saveStateWith(this.channel)
  }

  // ---- The index ------------------------------------------------------------------------------------------------

  #indexFor(dedupeBy: string): KeptIndex | undefined {
    const { channel } = this
    if (channel === undefined) return undefined
    if (this.#index?.isValidFor(channel, dedupeBy) !== true) {
      const seed = Math.floor(this.#random() * 2 ** 32)
      this.#index = new KeptIndex(this.#part.name, channel, dedupeBy, seed)
    }
    return this.#index
  }

  /** Completes the index. Returns undefined if the log keeps nothing. @throws if a read fails. */
  *index(dedupeBy: string): Steps<KeptIndex | undefined> {
    let index = this.#indexFor(dedupeBy)
    while (index?.isComplete === false) {
      this.#step(index)
      if (index.isComplete) break
      yield
      index = this.#indexFor(dedupeBy)
    }
    return index
  }

  /** Indexes the latest entries now, or in the background if there are many. */
  updateIndex(dedupeBy: string): void {
    const index = this.#indexFor(dedupeBy)
    if (index === undefined || index.isComplete || this.#isIndexing) return
    const resume = (): void => {
      this.#isIndexing = false
      if (this.#index === index) this.updateIndex(dedupeBy)
    }
    try {
      this.#step(index)
      this.#isIndexing = !index.isComplete
      if (this.#isIndexing) this.#clock.soon(resume)
    } catch (error) {
      this.#warn(`failed to index ids, will retry - ${(error as Error).message}`)
      this.#isIndexing = true
      this.#clock.after(REREAD_MS, resume)
    }
  }

  #step(index: KeptIndex): void {
    const hasRecords = isRecordTopic(this.#part.name)
    index.step((sequence, earlier) => {
      // A later record hides an earlier one and outlasts it, so that needs no mark any more.
      if (hasRecords && earlier > 0) this.#outdated.delete(earlier)
      if (this.#unchecked.size === 0) return
      const end = this.#unchecked.get(keyOf(index.publishId.value)) ?? 0
      if (sequence < end) this.markOutdated(sequence)
    })
    if (index.isComplete) this.#unchecked.clear()
  }

  /** Called periodically, so that the index of an idle log shrinks too. */
  sweep(): void {
    if (this.count === 0) this.#index = undefined
    this.#index?.sweep()
  }

  // ---- Reused ids -----------------------------------------------------------------------------------------------

  /** Notes that a later message has this publish id. {@link updateIndex} must precede it in this turn. */
  idReused(id: JsonValue): void {
    const index = this.#index!
    const sequence = index.byPublishId.find(id.bytes, id.start, id.end)
    if (sequence > 0) this.markOutdated(sequence)
    if (!index.isComplete && this.#unchecked.size < MAX_UNCHECKED)
      this.#unchecked.set(keyOf(id), this.#part.log.committedSequence)
  }

  markOutdated(sequence: number): void {
    if (this.isOutdated(sequence)) return
    this.#outdated.add(sequence)
    if (this.#savedRanges <= SAVED_RANGES_PER_SECOND) this.#save()
    else if (!this.#isSaveDelayed) this.#saveLater()
  }

  #saveLater(): void {
    this.#isSaveDelayed = true
    this.#clock.after((1_000 * this.#savedRanges) / SAVED_RANGES_PER_SECOND, () => {
      this.#isSaveDelayed = false
      this.#save()
    })
  }

  isOutdated(sequence: number): boolean {
    return this.#outdated.has(sequence)
  }

  // ---- Finished records -----------------------------------------------------------------------------------------

  /** Makes records expire by their last limit, once `keep_finished` or their channel is gone. */
  settingsOf(name: ChannelName, given: ChannelValues): ChannelValues {
    if (name !== KEPT || !isRecordTopic(this.#part.name) || given.isDamaged === true) return given
    if (typeof given.ttl !== 'number') return { ...given, ttl: this.#keptForMs ?? given.ttl }
    if (given.ttl !== this.#keptForMs) this.#save()
    this.#keptForMs = given.ttl
    return given
  }

  markMissing(untilMs: number): void {
    if (untilMs <= this.missingUntilMs) return
    this.missingUntilMs = Math.ceil(untilMs)
    this.#save()
  }

  /** Notes a dead letter whose job will need the records of other jobs if it is retried. */
  noteDeadParent(): void {
    const nowMs = this.#clock.wallMs()
    if (nowMs <= this.parentDiedMs) return
    this.parentDiedMs = Math.ceil(nowMs) + DEAD_PARENT_SAVE_MS
    this.#save()
  }

  /** Whether the dead letters may include a parent that has died after this time, in Unix ms. */
  mayHaveParentSince(timeMs: number): boolean {
    return this.parentDiedMs > timeMs && this.count > 0
  }

  /** Saves the latest gap and the outdated entries without waiting for a checkpoint. */
  saveMarks(): void {
    if (this.channel !== undefined) this.#part.saver.trySaveState()
  }

  /** Notes and saves that messages may have ended without records until now. */
  noteGap(): void {
    this.markMissing(this.#clock.wallMs())
    this.saveMarks()
  }

  /** The oldest segment with records that may be discarded to make room. Results within `keep_finished` are spared, since they have no other copy. */
  get #expendable(): SegmentView | undefined {
    const { channel } = this
    const { name, log, releasedSequence } = this.#part
    if (channel === undefined || !isRecordTopic(name)) return undefined
    const first = Math.max(firstKeptIn(channel), channel.cursor)
    if (first >= releasedSequence) return undefined
    for (const segment of log.segmentsBelow(Infinity)) {
      if (segment.endSequence <= first) continue
      if (this.#holdsResults() && !this.#isOverdue(segment)) return undefined
      const end = Math.min(segment.endSequence, releasedSequence)
      return this.needed.firstIn(first, end) === end ? segment : undefined
    }
    return undefined
  }

  /** Whether its records have outlasted `keep_finished`, as they do for the retry of a dead parent. */
  #isOverdue(segment: SegmentView): boolean {
    return segment.newestMs() + BATCH_SPAN_MS + (this.#keptForMs ?? Infinity) < this.#clock.wallMs()
  }

  /** The time up to which {@link discardOldest} would discard records; Infinity if there are none. */
  get expendableMs(): number {
    const segment = this.#expendable
    if (segment === undefined) return Infinity
    return Math.min(segment.newestMs() + BATCH_SPAN_MS, this.#clock.wallMs())
  }

  discardOldest(cause: string): void {
    const part = this.#part
    this.markMissing(this.expendableMs)
    this.channel!.admin.dropBelow(Math.min(this.#expendable!.endSequence, part.releasedSequence))
    part.deleteUnneeded()
    const until = new Date(this.missingUntilMs).toISOString()
    this.#warn(`${cause}, so the records of finished messages up to ${until} are deleted early`)
  }

  #warn(text: string): void {
    if (this.#clock.now() < this.#nextWarningMs) return
    this.#nextWarningMs = this.#clock.now() + WARN_INTERVAL_MS
    this.#part.logger.warn(text, { about: 'jobs' })
  }
}
