// Hot: every publish goes through here.

import {
  type ChannelName,
  HEADERS_LENGTH_BYTES,
  NUMBERED_HEADER_BYTES,
  readUint32,
} from '@tsq/protocol'

import type { ChildRetries } from '../channel/host.ts'
import { followsChildren } from '../dedupe/stopped-children.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { Holes } from '../log/holes.ts'
import { FOR_PUBLISH, FOR_RETURN } from '../compaction/disk-reserve.ts'
import type { CallKey } from '../dedupe/call-keys.ts'
import { encodeCancellation, isSet, type RecordKind, REUSE } from '../dedupe/directives.ts'
import { Duplicates } from '../dedupe/duplicates.ts'
import { forEachNumbered, type NumberedBatch } from '../dedupe/numbered-batch.ts'
import { PendingIds } from '../dedupe/pending-ids.ts'
import type { PreparedIds } from '../dedupe/prepared-ids.ts'
import { RefusedOriginals } from '../dedupe/refused-originals.ts'
import { ageMarginOf } from '../time/clock.ts'
import { ReplayReader, REREAD_MS } from '../dedupe/replay-reader.ts'
import { restoreIds, type WantedIds } from '../dedupe/restore-ids.ts'
import {
  HAS_HEADERS,
  IS_CONTINUED,
  IS_PROBE,
  NOT_HERE,
  TrackedPublishes,
  WANTS_RESULT,
} from '../dedupe/tracked-publishes.ts'
import { singleChannelMarkerOf } from '../log/single-channel.ts'
import { dedupesByDefault, type TopicValues } from '../settings/table.ts'
import { HEADERS_FORMAT } from '../storage/stored-state.ts'
import { isDefect } from '../base/assert.ts'
import { doAll, type Steps } from '../base/steps.ts'
import type { IntakeHost } from './host.ts'
import { Appender, type IntakePart, SIZE_BYTES } from './appender.ts'
import { PublishFailure, type Replacement } from '../log/outcomes.ts'

/**
 * When `dedupe_by` is turned on, nsqd blocks while it reads the ids of this many recent messages,
 * or of `dedupe_count` messages if that is more.
 */
const MAX_REREAD = 1_000_000

/**
 * Accepts the publishes to a topic's log. This class handles publish ids (deduplication,
 * replacement and cancellation), and its base class appends the messages.
 */
export class Intake extends Appender {
  /** Replaces and cancels messages by id. Undefined while `track_ids` is off. */
  tracked: TrackedPublishes | undefined
  /** Finds the ids of replayed messages. Created at the first replay with `track_ids`. */
  replayReader: ReplayReader | undefined
  /**
   * Whether the last publish was refused, because its id belongs to other content. Like a duplicate,
   * it has stored nothing, affects no other publish, and is answered once the id's holder is durable.
   */
  wasTaken = false
  readonly #topic: IntakePart
  readonly #host: IntakeHost
  /** The ids published within `dedupe_for`. Undefined while the log does not {@link deduplicates}. */
  #duplicates: Duplicates | undefined
  /** Whether a message with headers has been published since the log was opened. */
  #hasHeaders = false
  /** Whether the log may have ids that {@link restoreIds} has not read yet. */
  #isUnrestored = true
  /**
   * The messages that may not have been stored. Their ids must stay out of any new deduplication
   * window, or a publisher's retry would be discarded.
   */
  readonly #forgotten = new Holes()
  /**
   * The messages whose sync has failed, but which are still in the log. Created at the first failed
   * sync.
   */
  #refusedOriginals: RefusedOriginals | undefined
  /** How many of the uncommitted messages are from {@link appendRecord}. */
  #uncommittedRecords = 0

  /** @param idPrefix the id prefix of new messages. */
  constructor(topic: IntakePart, host: IntakeHost, idPrefix: number) {
    super(topic, host, idPrefix)
    this.#topic = topic
    this.#host = host
  }

  /** Whether publishes are checked for duplicates. See {@link needsWindow}. */
  get deduplicates(): boolean {
    return this.#duplicates !== undefined
  }

  /**
   * Whether the log needs a deduplication window under these settings. By default an id is in a
   * header, so a log that has never had headers needs none. Its format version tells that after a restart.
   */
  needsWindow(values: TopicValues): boolean {
    if (values.dedupeBy === 'off') return false
    if (!dedupesByDefault(values)) return true
    return this.#hasHeaders || this.#topic.saver.version >= HEADERS_FORMAT
  }

  /** Whether finished messages must stay in the log, so that a restart finds their ids. */
  get keepsIds(): boolean {
    const duplicates = this.#duplicates
    if (duplicates === undefined) return false
    return !duplicates.isDefault || this.#isUnrestored || duplicates.hasIds
  }

  /** Forgets the ids that are no longer needed. An idle topic has no publish that would do so. */
  sweep(): void {
    if (!this.#isUnrestored) this.#duplicates?.sweep()
    this.tracked?.pending.sweep()
  }

  #noteHeaders(): void {
    if (this.#hasHeaders) return
    this.#hasHeaders = true
    if (this.#duplicates === undefined) this.#topic.onFirstHeaders()
  }

  /** Publishes that `dedupe_by` discarded as duplicates. */
  get duplicateCount(): number {
    return this.#duplicates?.count ?? 0
  }

  /** Messages that have no value for `dedupe_by`. */
  get missingIdCount(): number {
    return this.#duplicates?.missingCount ?? 0
  }

  /** The first message whose id is in the deduplication window; Infinity if there is none. */
  get oldestRecentSequence(): number {
    return this.#duplicates?.firstValidSequence() ?? Infinity
  }

  /** Whether an acknowledged message survives a power cut. */
  get syncsAcks(): boolean {
    return this.#topic.level.ackAfter === 'fsync'
  }

  /**
   * Changes the settings of an open log, so that the log knows the same ids as it would after a
   * restart.
   *
   * @param apply puts the settings into effect, which includes calling {@link apply}.
   */
  change(values: TopicValues, apply: () => void): void {
    const { channels, log, saver } = this.#topic
    const { tracked } = this
    const duplicates = this.#duplicates
    if (this.isDirty && (this.needsWindow(values) || duplicates !== undefined)) this.#topic.commit()
    if (duplicates?.growsWith(values) === true)
      this.#endWindowAt(Math.min(this.oldestRecentSequence, log.endSequence))
    apply()
    if (tracked !== undefined && this.tracked !== tracked) {
      // Save all removals now. Under the new settings, a restart may no longer recover unsaved
      // removals from the log.
      saver.syncMoves()
      saver.saveState()
      for (const channel of channels.values())
        if (channel.checkpoints.isUnsaved) saver.saveChannel(channel)
    }
    if (this.#duplicates !== duplicates) this.#readRecentIds(values)
    if (this.tracked !== tracked) this.readPendingIds()
  }

  /** Keeps a restart from finding the ids of the messages below `sequence`. */
  #endWindowAt(sequence: number): void {
    const { log, removals, saver, traits } = this.#topic
    if (!traits.appliesTopicSettings || log.countBetween(log.firstSequence, sequence) === 0) return
    removals.free([[log.firstSequence, sequence]])
    saver.saveState()
  }

  /** Fills the deduplication window from the log, after `dedupe_by` has changed. */
  #readRecentIds(values: TopicValues): void {
    const { log, logger, traits } = this.#topic
    const duplicates = this.#duplicates
    if (duplicates === undefined || !traits.appliesTopicSettings) return
    const from = log.countBack(log.endSequence, Math.max(values.dedupeCount, MAX_REREAD))
    this.#endWindowAt(from)
    try {
      doAll(restoreIds(duplicates, log, { ...this.#wantedIds(values), from }))
    } catch (error) {
      if (isDefect(error)) throw error
      const text = `dedupe_by: failed to read the ids of earlier messages, so their duplicates are stored - ${(error as Error).message}`
      logger.error(text, { about: 'disk' })
      // Drop the ids that were read, because a record in the unread part of the log may have freed
      // some of them.
      this.#endWindowAt(log.endSequence)
    }
    duplicates.restoredCancellations.length = 0
    for (const range of this.#forgotten.ranges()) duplicates.forget(...range)
  }

  #wantedIds({ dedupeForMs }: TopicValues): Omit<WantedIds, 'from'> {
    const { clock, kind } = this.#host
    const { replica } = this.#topic
    // Only a replicated topic gets a margin for an unconfirmed clock. A local topic opens before
    // the clock can be confirmed, so a margin would lengthen its window at every start.
    const marginMs = replica === undefined ? 0 : ageMarginOf(clock, dedupeForMs)
    // A replicated log restores only the ids of messages of the current epoch. A message of
    // an earlier epoch may never have reached NATS, so its publisher's retry must not be discarded.
    // A partition restores all ids: it has earlier prefixes only after a restore from a backup, and
    // its stream then has those messages.
    const prefix = replica === undefined || kind === 'partition' ? undefined : this.idPrefix
    return { sinceMs: clock.wallMs() - dedupeForMs - marginMs, marginMs, prefix }
  }

  /**
   * With `track_ids`, finds the ids of the messages that a seek has made pending in a channel
   * again.
   */
  readReplay(channel: ChannelLog): void {
    // An ephemeral channel of a durable topic keeps no ids.
    if (this.tracked === undefined || (channel.isEphemeral && !this.#topic.isEphemeral)) return
    this.replayReader ??= new ReplayReader(this.#topic, this, this.#host.clock)
    this.replayReader.add(channel)
  }

  /** Forgets all ids, because their messages have moved to another log. {@link apply} must follow. */
  startOver(idPrefix: number): void {
    this.idPrefix = idPrefix
    this.tracked = this.#duplicates = undefined
  }

  /** Applies new effective settings. */
  apply(values: TopicValues): void {
    const { clock, random } = this.#host
    const isKept = this.#duplicates?.change(values) === true
    if (!isKept)
      this.#duplicates = this.needsWindow(values)
        ? new Duplicates(values, clock, random, this.#host.kind === 'partition')
        : undefined
    if (this.#duplicates === undefined) this.#isUnrestored = false
    if (this.#duplicates !== undefined) this.#duplicates.freed = this.#topic.removals.freed
    const within = this.#host.kind === 'partition' ? values.dedupeWithin : undefined
    if (!isKept || !values.trackIds || within !== this.tracked?.pending.pairs?.orderBy)
      this.tracked = undefined
    if (!values.trackIds || this.#duplicates === undefined) return
    if (this.tracked === undefined) {
      const seed = Math.floor(random() * 2 ** 32)
      const pending = new PendingIds(this.#topic, values.dedupeBy, seed, within)
      this.tracked = new TrackedPublishes(pending, this.#duplicates, this)
    }
    this.tracked.maxIds = values.maxTrackedIds
  }

  /**
   * Rebuilds the deduplication window from the log.
   *
   * @param prepared ids that were already read from the first part of this log.
   * @param original the pending ids of the log that this one is an exact copy of.
   * @throws file system errors.
   */
  *restoreIds(values: TopicValues, prepared?: PreparedIds, original?: PendingIds): Steps<void> {
    const { log, replica, removals } = this.#topic
    if (replica !== undefined) this.#forgotten.add(replica.endAtStart, log.endSequence)
    if (this.#duplicates === undefined) return
    const wanted = this.#wantedIds(values)
    let from = 0
    if (wanted.marginMs === 0 && prepared?.isValidFor(values) === true) {
      this.#duplicates = prepared.duplicates
      from = prepared.endSequence
      this.tracked = undefined
      this.apply(values)
    }
    if (this.#topic.traits.appliesTopicSettings)
      log.syncAgain(yield* restoreIds(this.#duplicates, log, { ...wanted, from }))
    else if (this.tracked !== undefined) {
      // A restored log keeps no ids, but its checkpoints may lack the calls that it has recorded.
      const calls = { ...wanted, from, prefix: undefined, onlyCalls: true }
      yield* restoreIds(this.#duplicates, log, calls)
    }
    for (const { sequence, record } of this.#duplicates.restoredCancellations.splice(0))
      removals.completeRecorded(sequence, record)
    if (replica !== undefined) this.#duplicates.forget(replica.endAtStart, Infinity)
    this.#isUnrestored = false
    if (original !== undefined && this.tracked?.pending.copyFrom(original) === true) return
    if (this.tracked !== undefined) yield* this.tracked.pending.restore(wanted.sinceMs)
  }

  /**
   * Reads the ids of the pending messages, after `track_ids` was turned on at run time. If the log
   * cannot be read, tries again later with a new table.
   */
  readPendingIds(isRetry = false): void {
    const { tracked } = this
    if (tracked === undefined) return
    try {
      doAll(tracked.pending.restore(Infinity))
    } catch (error) {
      if (error !== tracked.pending.error) throw error
      const text = `track_ids: refusing publishes with an id, will retry - ${(error as Error).message}`
      if (!isRetry) this.#topic.logger.error(text, { about: 'disk' })
      this.#host.clock.after(REREAD_MS, () => {
        if (this.tracked !== tracked || this.#topic.isExiting) return
        if (this.isDirty) this.#topic.commit()
        this.tracked = undefined
        this.apply(this.#topic.settings.forTopic())
        this.readPendingIds(true)
      })
    }
  }

  /**
   * Publishes a copy of the message in `source` from `start` to `end`, unless it is a duplicate.
   *
   * @param delayMs 0 to deliver the message at once.
   * @param isContinued whether earlier messages of the same batch were published. A batch is not
   * refused halfway, so `max_depth` and the disk reserve are then not checked.
   * @returns the first sequence number that must be acknowledged before this publish is.
   * @throws {PublishFailure}
   */
  publish(
    source: Buffer,
    start: number,
    end: number,
    delayMs: number,
    isContinued = false,
  ): number {
    return this.#publish(source, start, end, delayMs, isContinued ? IS_CONTINUED : 0)
  }

  /**
   * Like {@link publish}, for a message whose headers the caller has validated:
   * length(uint16) JSON body.
   *
   * @throws {PublishFailure}
   */
  publishWithHeaders(
    source: Buffer,
    start: number,
    end: number,
    delayMs: number,
    isContinued = false,
  ): number {
    this.#noteHeaders()
    const flags = HAS_HEADERS | (isContinued ? IS_CONTINUED : 0)
    return this.#publish(source, start, end, delayMs, flags)
  }

  #publish(source: Buffer, start: number, end: number, delayMs: number, flags: number): number {
    this.wasTaken = false
    if (this.tracked !== undefined) return this.tracked.publish(source, start, end, delayMs, flags)
    const duplicates = this.#duplicates
    if (duplicates === undefined || (duplicates.isDefault && (flags & HAS_HEADERS) === 0))
      return this.store(source, start, end, delayMs, flags)
    const first = firstWithId(duplicates, source, start, end, flags)
    if (first > 0 && !this.#topic.isExiting)
      return this.repeated(first, duplicates.conflictsWith(first, this.#topic.log))
    const sequence = this.store(source, start, end, delayMs, flags)
    duplicates.stored(sequence)
    return sequence
  }

  /**
   * Looks up the id of a message that belongs to another partition. The message is stored only if
   * it replaces or cancels one in this log.
   *
   * @returns undefined if this log does not have the id, and otherwise what {@link publish}
   * returns.
   */
  findDuplicate(
    source: Buffer,
    start: number,
    end: number,
    hasHeaders: boolean,
    delayMs = 0,
  ): number | undefined {
    this.wasTaken = false
    const flags = IS_PROBE | (hasHeaders ? HAS_HEADERS : 0)
    if (this.tracked !== undefined) {
      const from = this.tracked.publish(source, start, end, delayMs, flags)
      return from === NOT_HERE ? undefined : from
    }
    if (this.#duplicates === undefined) return undefined
    const first = firstWithId(this.#duplicates, source, start, end, flags)
    if (first === 0) return undefined
    return this.repeated(first, this.#duplicates.conflictsWith(first, this.#topic.log))
  }

  /**
   * Publishes a message with `##id` and `##replace`, unless the earlier message with that id is in
   * flight.
   *
   * @param isProbe whether to store nothing if this log has no earlier message with the id.
   * @throws {PublishFailure}
   */
  replace(message: Buffer, delayMs: number, isProbe = false): Replacement {
    if (this.tracked === undefined) throw new PublishFailure('other', 'track_ids is off')
    const flags = HAS_HEADERS | WANTS_RESULT | (isProbe ? IS_PROBE : 0)
    const from = this.tracked.publish(message, 0, message.length, delayMs, flags)
    const { result } = this.tracked
    return { from, result: () => result }
  }

  /**
   * The sequence number of the latest message with this id within `dedupe_for`, or 0.
   *
   * @param id in canonical form.
   */
  findRecent(id: Buffer): number {
    return this.#duplicates?.find(id) ?? 0
  }

  /** Like {@link findRecent}, followed by the earlier messages that have the id under other keys. */
  findAllRecent(id: Buffer): number[] {
    return this.#duplicates?.findAll(id) ?? []
  }

  /**
   * Frees the id of a message, and appends a record so that the id is still free
   * after a restart.
   *
   * @returns the record's sequence number, or undefined if none is needed.
   * @throws {PublishFailure}
   */
  appendRecordOf(sequence: number, kind: RecordKind, call?: CallKey): number | undefined {
    const isTracked = this.tracked !== undefined
    if (this.#duplicates?.release(sequence) !== true && !isTracked) return undefined
    const kept = isTracked ? call : undefined
    return this.appendRecord(encodeCancellation(sequence, kind, false, undefined, kept), kept)
  }

  /**
   * Appends the record of a change to an earlier message.
   *
   * @param call the key in the record's headers, which {@link findCall} finds from now on.
   * @param isPublish whether the record brings new data. It is then refused like a publish, except by `max_depth`.
   * @returns the record's sequence number, or undefined if this log keeps no records.
   * @throws {PublishFailure}
   */
  appendRecord(record: Buffer, call: CallKey | undefined, isPublish = false): number | undefined {
    const { isEphemeral, traits, level } = this.#topic
    if (isEphemeral || !traits.appliesTopicSettings) return undefined
    this.open(0, isPublish ? (this.#host.refusal ?? level.refusal) : this.#host.ownRefusal)
    this.takeSpace(1, record.length, false, isPublish ? FOR_PUBLISH : FOR_RETURN)
    const sequence = this.appendCancellation(record, 0, record.length)
    this.#uncommittedRecords += 1
    this.#topic.removals.omit(sequence)
    if (call !== undefined) this.#duplicates?.storedCall(call, sequence)
    return sequence
  }

  /** Publishes a schedule's job, in PUB_EXT format. No run is repeated, so it is no fault if the job has no id. */
  publishRun(job: Buffer): void {
    const duplicates = this.#duplicates
    const missingCount = duplicates?.missingCount ?? 0
    const { log, fanout } = this.#topic
    const sequence = log.endSequence
    this.publishWithHeaders(job, 0, job.length, 0)
    if (log.endSequence > sequence) fanout.hold(sequence)
    if (duplicates !== undefined) duplicates.missingCount = missingCount
  }

  /** The record that a call has written within `dedupe_for`, or 0. */
  findCall(call: CallKey): number {
    return this.#duplicates?.findCall(call) ?? 0
  }

  /**
   * Commits this turn's publishes, so that a lookup sees what they have added and replaced. Records
   * alone need no commit, since their changes are made in memory at once. They share one write.
   */
  commitPublishes(): void {
    const { endSequence, committedSequence } = this.#topic.log
    if (endSequence - committedSequence > this.#uncommittedRecords) this.#topic.commit()
  }

  /** Commits this turn's records, unless that would also store publishes that are about to be refused. */
  commitRecords(): void {
    const { endSequence, committedSequence } = this.#topic.log
    const count = this.#uncommittedRecords
    if (count > 0 && endSequence - committedSequence === count) this.#topic.commit()
  }

  /** With `track_ids`, records the id of a message that was exempt from deduplication. */
  #remember(sequence: number, message: Buffer, hasHeaders: boolean): void {
    const headers = hasHeaders ? HEADERS_LENGTH_BYTES : 0
    const body = hasHeaders ? headers + message.readUInt16BE(0) : 0
    this.tracked?.pending.remember(sequence, message, headers, body, message.length)
    this.#duplicates?.rememberRerun(sequence, message, headers, body, message.length)
  }

  /**
   * Publishes a message to one channel only. The message is exempt from deduplication.
   *
   * @param message the body; or, if `hasHeaders`, headers and body as in {@link
   * publishWithHeaders}.
   * @param isOwn whether nsqd itself is the publisher. The message is then accepted while the node
   * drains, and by a full channel.
   * @returns the message's sequence number.
   * @throws {PublishFailure}
   */
  publishFor(channel: ChannelName, message: Buffer, hasHeaders: boolean, isOwn = false): number {
    if (hasHeaders) this.#noteHeaders()
    if (!isOwn) this.refuseIf(this.fullFilters()?.refusalFor(channel))
    this.open(isOwn ? 0 : 1, isOwn ? this.#host.ownRefusal : this.#host.refusal, isOwn)
    this.takeSpace(1, message.length, false, isOwn ? FOR_RETURN : FOR_PUBLISH)
    if (isOwn) this.#topic.log.forceWrite()
    const dueMs = singleChannelMarkerOf(channel)
    const sequence = hasHeaders
      ? this.appendWithHeaders(message, 0, message.length, dueMs)
      : this.append(message, 0, message.length, dueMs)
    this.#remember(sequence, message, hasHeaders)
    if (hasHeaders) this.tracked?.pending.returned(sequence, message, dueMs)
    return sequence
  }

  /** See `StoredFamilies.childRetriesOf`. */
  childRetriesOf(parent: number, channel: ChannelName): ChildRetries | undefined {
    return this.tracked?.pending.families.childRetriesOf(parent, channel)
  }

  protected followsChildren(source: Buffer, start: number): boolean {
    const families = this.tracked?.pending.families
    return families !== undefined && followsChildren(this.#topic, families, source, start)
  }

  protected storedParent(sequence: number): void {
    this.tracked?.pending.families.addParent(sequence)
  }

  /**
   * Publishes a message with a mark, which tells its publisher after a crash that the message was
   * stored. The message is exempt from deduplication.
   *
   * @param message as in {@link publishFor}.
   * @returns the message's sequence number.
   * @throws {PublishFailure}
   */
  publishMarked(publisher: string, id: string, message: Buffer, hasHeaders = false): number {
    const { log, marks, saver } = this.#topic
    if (hasHeaders) this.#noteHeaders()
    this.refuseIf(this.fullFilters()?.refusalOf(message, 0, message.length, hasHeaders))
    this.open(1, this.#host.refusal)
    this.takeSpace(1, message.length, false)
    const sequence = log.endSequence
    marks.add({ publisher, id, sequence })
    try {
      saver.saveStateNow()
      // Write the message before it is delivered. Otherwise a kill could lose a message that a
      // consumer has received, and the publisher would publish that message again under another id.
      log.forceWrite()
      if (hasHeaders) this.appendWithHeaders(message, 0, message.length, 0)
      else this.append(message, 0, message.length, 0)
    } catch (error) {
      marks.forget(publisher, id)
      saver.saveState()
      throw error
    }
    this.#topic.fanout.hold(sequence)
    const body = hasHeaders ? HEADERS_LENGTH_BYTES + message.readUInt16BE(0) : 0
    if (hasHeaders && isSet(REUSE, message, HEADERS_LENGTH_BYTES, body)) {
      // The message takes over its `##id` from any earlier message, just as it would when a restart
      // reads the log.
      this.#duplicates?.firstOfWithHeaders(message, 0, message.length)
      this.#duplicates?.stored(sequence)
    } else {
      this.#duplicates?.remember(message.subarray(body), sequence)
    }
    this.#remember(sequence, message, hasHeaders)
    return sequence
  }

  /**
   * Publishes the `count` messages of a validated MPUB body. They follow each other from `start`
   * on, each as size(int32) body.
   *
   * @param bodyBytes the total size of the messages' bodies.
   * @returns the first sequence number that must be acknowledged before this batch is.
   * @throws {PublishFailure}
   */
  publishMany(
    source: Buffer,
    start: number,
    count: number,
    bodyBytes: number,
    isContinued = false,
  ): number {
    if (!isContinued)
      this.refuseIf(this.fullFilters()?.refusalOfAny(source, start, count, false), count)
    const next = this.#topic.log.endSequence
    if (this.#duplicates === undefined || this.#duplicates.isDefault || this.#topic.isExiting) {
      this.open(isContinued ? 0 : count, this.#host.refusal)
      this.takeSpace(count, bodyBytes, isContinued)
      this.appendMany(source, start, count, bodyBytes)
      return next
    }
    if (this.tracked !== undefined) {
      let lowest = next
      for (let i = 0, at = start; i < count; i++) {
        const body = at + SIZE_BYTES
        at = body + readUint32(source, at)
        const hasBegun = isContinued || this.#topic.log.endSequence > next
        lowest = Math.min(lowest, this.publish(source, body, at, 0, hasBegun))
      }
      return lowest
    }
    const first = this.#duplicates.publishNew(source, start, count, next, (from, some, bytes) => {
      this.open(isContinued ? 0 : some, this.#host.refusal)
      // Take disk space for the whole batch at once, so that it is not refused halfway.
      if (this.#topic.log.endSequence === next) this.takeSpace(count, bodyBytes, isContinued)
      this.appendMany(source, from, some, bytes)
    })
    // Only the lowest sequence number among the originals is known, so check every message from
    // there on.
    if (first < next) this.#refusedOriginals?.check(first, next)
    return Math.min(next, this.#pendingFrom(first))
  }

  /**
   * Like {@link publishMany}, for a batch whose messages have the ids that follow from its own.
   * The caller has checked the batch against {@link fullFilters}.
   *
   * @throws {PublishFailure}
   */
  publishNumbered(batch: NumberedBatch): number {
    this.#noteHeaders()
    const { count } = batch
    const { log } = this.#topic
    const next = log.endSequence
    let stored = 0
    if (batch.hasDelays) this.admitDeferred()
    if (this.#duplicates?.admitsBatch(batch) !== false) {
      this.open(count, this.#host.refusal)
      this.takeSpace(count, batch.bytes + NUMBERED_HEADER_BYTES, false)
      const append = (some: number): void => this.appendNumbered(batch, some)
      if (this.#duplicates === undefined) append(count)
      stored = this.#duplicates?.storeBatch(batch, next, append) ?? count
      if (stored === count) return next
    }
    // The publisher may take a refused batch to another node, so it must not be refused halfway.
    this.tracked?.checkRoom(count)
    let lowest = next
    const publish = (message: Buffer, end: number, delayMs: number): void => {
      const hasBegun = log.endSequence > next
      lowest = Math.min(lowest, this.publishWithHeaders(message, 0, end, delayMs, hasBegun))
    }
    forEachNumbered(batch, publish, stored)
    return lowest
  }

  /**
   * Counts a duplicate of the message `first`, or sets {@link wasTaken}.
   *
   * @returns the first sequence number that must be acknowledged before the duplicate is.
   * @throws {PublishFailure} while it is unknown whether `first` is on the device.
   */
  repeated(first: number, isTaken: boolean): number {
    this.#refusedOriginals?.check(first, first + 1)
    this.wasTaken = isTaken
    if (!isTaken) this.#duplicates!.count += 1
    return this.#pendingFrom(first)
  }

  /**
   * The first sequence number that a duplicate must wait for. A duplicate is acknowledged, or
   * fails, together with its original, `first`.
   */
  #pendingFrom(first: number): number {
    return first < this.#topic.log.ackedSequence ? this.#topic.log.endSequence : first
  }

  override commit(): void {
    this.#uncommittedRecords = 0
    super.commit()
    const warning = this.#duplicates?.takeWarning()
    if (warning !== undefined) this.#topic.logger.warn(warning)
  }

  /**
   * Lets publishers retry the ids of the messages `from`…`to` (exclusive), which have failed.
   *
   * @param syncError set if only the sync has failed, so that the messages are still in the log.
   */
  failed(from: number, to: number, syncError?: Error): void {
    // After a failed sync the messages are still delivered, so simply forgetting their ids would
    // let a retry store a second copy. With `track_ids` that cannot happen, because the retry
    // replaces the message.
    const mayRepeat = this.keepsIds && this.tracked === undefined && from < to
    if (syncError === undefined || !mayRepeat || this.#topic.replica !== undefined) {
      this.#forget(from, to)
      return
    }
    const forget = (first: number, end: number): void => this.#forget(first, end)
    this.#refusedOriginals ??= new RefusedOriginals(this.#topic.log, this.#host.clock, forget)
    this.#refusedOriginals.add(from, to, syncError)
  }

  #forget(from: number, to: number): void {
    const { log } = this.#topic
    this.#forgotten.dropBelow(log.firstSequence)
    this.#forgotten.add(from, Math.min(to, log.endSequence))
    this.#duplicates?.forget(from, to)
    this.tracked?.pending.doubtful.add(from, to)
  }
}

/** The sequence number of an earlier message with this message's id within `dedupe_for`, or 0. */
function firstWithId(
  duplicates: Duplicates,
  source: Buffer,
  start: number,
  end: number,
  flags: number,
): number {
  return (flags & HAS_HEADERS) === 0
    ? duplicates.firstOf(source, start, end)
    : duplicates.firstOfWithHeaders(source, start, end)
}
