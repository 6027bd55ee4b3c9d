// Hot: runs for every publish to a topic with `dedupe_by`.

import {
  type HeaderFinder,
  HEADERS_LENGTH_BYTES,
  isFallbackId,
  readIdIndex,
  readUint32,
  writeIdIndex,
} from '@tsq/protocol'

import { SequenceSet } from '../window/sequence-set.ts'
import type { Clock } from '../time/clock.ts'
import type { JsonValue } from '../json/json-value.ts'
import type { Holes } from '../log/holes.ts'
import type { TopicLog } from '../log/topic-log.ts'
import { dedupesByDefault, type TopicValues } from '../settings/table.ts'
import { ValueFinder } from '../json/value-finder.ts'
import { isRerun } from '../base/repeats.ts'
import { WarningThreshold } from '../base/warning-threshold.ts'
import { CALL, type CallKey } from './call-keys.ts'
import { contentOf, hasOtherDueTime, storedContentOf, UNKNOWN_CONTENT } from './content.ts'
import {
  CANCEL,
  cancelledBy,
  directiveIn,
  isSet,
  ONCE,
  REPLACE,
  REUSE,
  recordKindOf,
  SKIP,
} from './directives.ts'
import { KeyedIds } from './keyed-ids.ts'
import type { NumberedBatch, StoredBatch } from './numbered-batch.ts'
import { KEY_BYTES } from './pair-reader.ts'
import { MAX_STAGED, PublishedIds } from './published-ids.ts'

/** Size of a message's length in an MPUB. */
const SIZE_BYTES = 4
/**
 * The id of a numbered batch's first message, in canonical form, which has quotes. Without the
 * closing quote it is the key of a mark, which says that a later message of the batch has arrived alone.
 */
const batchKey = Buffer.alloc(38, '"')
const MARK_BYTES = batchKey.length - 1
/** The length of a UUID with its quotes, and where its first and last hyphen are. */
const UUID = { bytes: 38, firstHyphen: 9, lastHyphen: 24 }
const HYPHEN = 0x2d

export type DedupeSettings = Pick<
  TopicValues,
  'dedupeBy' | 'dedupeForMs' | 'dedupeCount' | 'dedupeWithin'
> & {
  readonly trackIds?: boolean | undefined
  readonly statesDedupe?: boolean | undefined
}

/** Detects duplicate publishes to a topic. */
export class Duplicates {
  /** Messages that were not stored, since others with the same id were. */
  count = 0
  /** Messages that were stored unchecked, because they have no id. */
  missingCount = 0
  /** The messages whose ids are free according to `topic.json`. Undefined until the log is open. */
  freed: Holes | undefined
  /** Without `track_ids`: the cancellations that {@link restore} has found. A crash may have interrupted them. */
  readonly restoredCancellations: { readonly sequence: number; readonly record: number }[] = []
  /** The last numbered batch that a restore has met. */
  restoredBatch: StoredBatch | undefined
  /** See {@link dedupesByDefault}. A message without an id is then nothing to report. */
  readonly isDefault: boolean
  readonly #missingThreshold = new WarningThreshold()
  readonly #clock: Clock
  readonly #random: () => number
  readonly #id: ValueFinder
  readonly #isPartition: boolean
  #settings: DedupeSettings
  /** The ids in the deduplication window. Created for the first id, since many topics are idle. */
  #ids: PublishedIds | undefined
  /** In a partition with `dedupeWithin`, these decide what is a duplicate. Lookups by id still need `#ids`. */
  #keyed: KeyedIds | undefined
  /**
   * The pairs of an id and its directive's token that are in the deduplication window. Created for
   * the first pair.
   */
  #tokens: PublishedIds | undefined
  #tokenKey = Buffer.alloc(0)
  /** The calls whose records are in the deduplication window. Created for the first one. */
  #calls: PublishedIds | undefined
  /** Cancelled messages, whose ids are free again. */
  #released: SequenceSet | undefined
  /** Whether the last message checked has an id. */
  #hasId = false
  /** The latest message that has the id of the last one checked, under any key; 0 if there is none. */
  #latest = 0
  /** The content that the window has for {@link #latest}. */
  #latestContent = UNKNOWN_CONTENT
  /** The last message checked, which is borrowed until its publish returns. Its headers end where its body begins. */
  #source: Buffer = batchKey
  #headers = 0
  #body = 0
  #end = 0
  /** When the last message was checked. */
  #checkedMs = 0
  /** For each staged message of a batch, the position of its id among the staged ids; -1 if it has none. */
  readonly #positions = new Int8Array(MAX_STAGED)

  /** @param isPartition whether `dedupeWithin` applies. A partition never uses {@link publishNew}. */
  constructor(settings: DedupeSettings, clock: Clock, random: () => number, isPartition = false) {
    this.isDefault = dedupesByDefault(settings)
    this.#isPartition = isPartition
    this.#settings = settings
    this.#clock = clock
    this.#random = random
    this.#id = new ValueFinder(settings.dedupeBy, '##id')
  }

  /** Applies new settings. Returns false if they need a new instance, because `dedupe_by` changed. */
  change(settings: DedupeSettings): boolean {
    if (settings.dedupeBy !== this.#settings.dedupeBy) return false
    if (dedupesByDefault(settings) !== this.isDefault) return false
    if (settings.dedupeWithin !== this.#settings.dedupeWithin) this.#keyed = undefined
    this.#settings = settings
    for (const ids of [this.#ids, this.#tokens, this.#calls])
      ids?.change(settings.dedupeCount, settings.dedupeForMs, this.#clock.now())
    return true
  }

  /** Whether the window would reach further back with these settings. */
  growsWith({ dedupeBy, dedupeCount, dedupeForMs }: DedupeSettings): boolean {
    const own = this.#settings
    return (
      dedupeBy === own.dedupeBy && (dedupeCount > own.dedupeCount || dedupeForMs > own.dedupeForMs)
    )
  }

  /** The first message whose id is remembered now; Infinity if there is none. */
  firstValidSequence(): number {
    return this.#ids?.firstValidSequence(this.#clock.now()) ?? Infinity
  }

  /** Whether the window had an id at the last lookup or {@link sweep}. */
  get hasIds(): boolean {
    return (this.#ids?.validFromSequence ?? Infinity) < Infinity
  }

  /** Frees the memory of a default window whose ids have all expired. */
  sweep(): void {
    if (this.isDefault && this.firstValidSequence() === Infinity)
      this.#ids = this.#keyed = this.#released = undefined
  }

  /**
   * Checks a message before it is published. Its body is in `source` from `start` to `end`. Returns the sequence number
   * of the first message with the same id, or 0 if it is new or has no id.
   */
  firstOf(source: Buffer, start: number, end: number): number {
    return this.#firstOf(source, start, start, end, this.#clock.now())
  }

  /**
   * Like {@link firstOf}, returns the first message with the same id, or 0. This message begins
   * with its headers: length(uint16) JSON body.
   */
  firstOfWithHeaders(source: Buffer, start: number, end: number): number {
    const headers = start + HEADERS_LENGTH_BYTES
    const body = headers + source.readUInt16BE(start)
    return this.#firstOf(source, headers, body, end, this.#clock.now())
  }

  /** The id of the last message checked, if it has one. */
  get id(): JsonValue | undefined {
    return this.#hasId ? this.#id.value : undefined
  }

  /**
   * Whether the last message checked must be refused, because the message that holds its id has other
   * content or another due time, and its publisher has not asked to skip.
   *
   * @param log has the holder. It is read only if the window lacks the holder's content, or for a due time.
   * @throws {PublishFailure} if the log cannot be read.
   */
  conflictsWith(holder: number, log: TopicLog): boolean {
    if (!this.#comparesContent()) return false
    const source = this.#source
    const headers = this.#headers
    const body = this.#body
    if (isSet(SKIP, source, headers, body) || isSet(REUSE, source, headers, body)) return false
    let held = holder === this.#latest ? this.#latestContent : UNKNOWN_CONTENT
    if (held === UNKNOWN_CONTENT) held = storedContentOf(log, holder)
    const own = contentOf(source, headers, body, this.#end)
    if (held !== own && held !== UNKNOWN_CONTENT && own !== UNKNOWN_CONTENT) return true
    return hasOtherDueTime(source, headers, body, log, holder)
  }

  /** An operator who names a field has said what a duplicate is. A fallback id is only ever sent with one message. */
  #comparesContent(): boolean {
    const { bytes, start, end } = this.#id.value
    return this.#settings.dedupeBy === 'id' && !isFallbackId(bytes, start + 1, end - 1)
  }

  /**
   * The content that the window keeps for the last message checked. A queue's library gives most
   * jobs a random UUID and no token. Such an id returns only in a resend, so the log is read then.
   */
  #contentToKeep(hasToken: boolean): number {
    const { bytes, start, end } = this.#id.value
    const isUuid =
      end - start === UUID.bytes &&
      bytes[start + UUID.firstHyphen] === HYPHEN &&
      bytes[start + UUID.lastHyphen] === HYPHEN
    const isGenerated = isUuid && !hasToken && this.#settings.trackIds === true
    if (isGenerated || !this.#comparesContent()) return UNKNOWN_CONTENT
    return contentOf(this.#source, this.#headers, this.#body, this.#end)
  }

  /** Where ids count within a key, the hash of the key that goes with {@link id}. */
  get key(): number {
    return this.#keyed!.pair.key
  }

  /** Looks up an id in canonical form. */
  find(id: Buffer): number {
    const latest = this.#ids?.find(id, 0, id.length, this.#clock.now()) ?? 0
    const found = this.#unlessReleased(latest)
    return found === latest || this.#keyed === undefined ? found : (this.findAll(id)[0] ?? 0)
  }

  /** Like {@link find}, followed by the earlier messages that have the id under other keys. */
  findAll(id: Buffer): number[] {
    const all: number[] = []
    const first = this.firstValidSequence()
    let one = this.#ids?.find(id, 0, id.length, this.#clock.now()) ?? 0
    for (; one > 0 && one >= first; one = this.#keyed?.previousOf(one) ?? 0)
      if (this.#unlessReleased(one) > 0) all.push(one)
    return all
  }

  /** Where ids count within a key, frees that of the last message checked under all keys. */
  releaseUnderAllKeys(): void {
    const keyed = this.#keyed
    if (keyed === undefined) return
    for (let one = this.#latest; one > 0; one = keyed.unlink(one)) this.release(one)
  }

  /** The message that had the id of the last message checked and the same token, or 0. */
  findToken(
    source: Buffer,
    token: Pick<HeaderFinder, 'start' | 'end'>,
    nowMs = this.#clock.now(),
  ): number {
    // Adds under different keys are different messages, even if they share a token.
    const pair = token === ONCE ? this.#keyed?.pair : undefined
    const { bytes, start, end } = this.#id.value
    const length = token.end - token.start + 1 + end - start + (pair === undefined ? 0 : KEY_BYTES)
    if (length > this.#tokenKey.length) this.#tokenKey = Buffer.alloc(2 * length)
    const key = this.#tokenKey
    let at = 0
    for (let i = token.start; i < token.end; i++) key[at++] = source[i]!
    key[at++] = 0
    for (let i = start; i < end; i++) key[at++] = bytes[i]!
    if (pair !== undefined) key.writeDoubleLE(pair.key, at)
    return (this.#tokens ??= this.#makeIds()).find(key, 0, length, nowMs)
  }

  /** Like {@link findToken}, for an id in canonical form. */
  findApplied(id: Buffer, token: Buffer): number {
    this.#id.value.set(id, 0, id.length)
    return this.findToken(token, { start: 0, end: token.length })
  }

  /** Records the token of the last {@link findToken}. */
  storedToken(sequence: number, nowMs = this.#clock.now()): void {
    this.#tokens!.add(sequence, nowMs)
  }

  /** The record that a call has written within the window, or 0. */
  findCall(call: CallKey): number {
    return this.#calls?.find(Buffer.from(call, 'latin1'), 0, call.length, this.#clock.now()) ?? 0
  }

  storedCall(call: CallKey, record: number): void {
    this.#addCall(Buffer.from(call, 'latin1'), 0, call.length, record, this.#clock.now())
  }

  #addCall(source: Buffer, start: number, end: number, record: number, atMs: number): void {
    const calls = (this.#calls ??= this.#makeIds())
    calls.find(source, start, end, atMs)
    calls.add(record, atMs)
  }

  /** Frees the id of a cancelled message. Returns false if it has left the window anyway. */
  release(sequence: number): boolean {
    const oldest = this.#ids?.oldestSequence ?? Infinity
    if (sequence < oldest) return false
    const released = (this.#released ??= new SequenceSet())
    while (released.next() < oldest) released.delete(released.next())
    released.add(sequence)
    return true
  }

  /** Undoes {@link release}. */
  retain(sequence: number): void {
    this.#released?.delete(sequence)
  }

  #unlessReleased(first: number): number {
    if (first === 0 || this.#released?.has(first) === true) return 0
    return this.freed === undefined || this.freed.skip(first) === first ? first : 0
  }

  /** Records that the last message checked was stored under this sequence number. */
  stored(sequence: number, hasToken = false): void {
    if (!this.#hasId && !this.isDefault) this.missingCount += 1
    this.#add(sequence, this.#checkedMs, hasToken)
    // The batch itself may still arrive, on the connection that its publisher has given up.
    if (!this.#hasId || !this.#takesBatches() || this.#readNumberedId() <= 0) return
    const ids = this.#ids!
    if (ids.find(batchKey, 0, MARK_BYTES, this.#checkedMs) === 0) ids.add(sequence, this.#checkedMs)
  }

  /** Whether the messages of a numbered batch are known by the batch's id. */
  #takesBatches(): boolean {
    const { dedupeBy, trackIds } = this.#settings
    return dedupeBy === 'id' && trackIds !== true && !this.#isPartition
  }

  /**
   * Whether a numbered batch may be stored without an id in each message.
   * If so, and the topic accepts it, {@link storeBatch} must follow.
   */
  admitsBatch({ id, source, start, hasHeaders }: NumberedBatch): boolean {
    if (this.#settings.trackIds === true || this.#isPartition) return false
    const nowMs = (this.#checkedMs = this.#clock.now())
    if (!this.#takesBatches()) {
      this.#stage(source, start, 1, hasHeaders)
      return this.#hasNewId(0)
    }
    const ids = (this.#ids ??= this.#makeIds())
    batchKey.write(id, 1, 'latin1')
    if (ids.find(batchKey, 0, MARK_BYTES, nowMs) > 0) return false
    return ids.find(batchKey, 0, batchKey.length, nowMs) === 0
  }

  /**
   * Stores the leading messages of an admitted batch from `next` on, and returns their count. If
   * ids come from the body, they end before the first message that has none there, or a known one.
   *
   * @param append stores that many messages as a numbered batch.
   */
  storeBatch(
    { source, start, count, hasHeaders }: NumberedBatch,
    next: number,
    append: (count: number) => void,
  ): number {
    const ids = this.#ids!
    if (this.#takesBatches()) {
      append(count)
      ids.add(next, this.#checkedMs)
      ids.addFollowers(next, count)
      return count
    }
    let i = 0
    for (let at = start; i < count; i++, at += SIZE_BYTES + readUint32(source, at)) {
      if (i % MAX_STAGED === 0) this.#stage(source, at, Math.min(count - i, MAX_STAGED), hasHeaders)
      if (!this.#hasNewId(i % MAX_STAGED)) break
      // Added immediately, since the next message in the batch may be its duplicate.
      ids.add(next + i, this.#checkedMs)
    }
    try {
      append(i)
    } catch (error) {
      this.forget(next, Infinity)
      throw error
    }
    return i
  }

  /** Whether the staged message at `index` has an id that the window lacks. */
  #hasNewId(index: number): boolean {
    const position = this.#positions[index]!
    return position !== -1 && this.#ids!.findStaged(position, this.#checkedMs) === 0
  }

  /** The index of the last id checked in its numbered batch, or -1. Above 0, it also sets {@link batchKey}. */
  #readNumberedId(): number {
    const { bytes, start, end } = this.#id.value
    const index = readIdIndex(bytes, start + 1, end - 1)
    if (index <= 0) return index
    for (let i = 1; i < MARK_BYTES; i++) batchKey[i] = bytes[start + i]!
    writeIdIndex(batchKey, 1, 0)
    return index
  }

  /** The message that was stored within its numbered batch, and has the last id checked; 0 if there is none. */
  #findFollower(ids: PublishedIds, nowMs: number): number {
    const index = this.#readNumberedId()
    if (index <= 0 || ids.find(batchKey, 0, batchKey.length, nowMs) === 0) return 0
    return ids.followerAt(index)
  }

  /** Records the id of a message that was stored unchecked, unless it is known. */
  remember(body: Buffer, sequence: number): void {
    if (this.firstOf(body, 0, body.length) === 0) this.#add(sequence, this.#checkedMs)
  }

  /** Makes a rerun hold its id, unless the original still does. A cancellation may have freed it. */
  rememberRerun(
    sequence: number,
    source: Buffer,
    headers: number,
    body: number,
    end: number,
    publishedMs = this.#clock.wallMs(),
  ): void {
    if (!isRerun(source, headers, body)) return
    const atMs = this.#timeOf(publishedMs)
    if (this.#firstOf(source, headers, body, end, atMs) === 0) this.#add(sequence, atMs)
  }

  /** A warning about messages without an id, if one is due. */
  takeWarning(): string | undefined {
    if (!this.#missingThreshold.advance(this.missingCount)) return undefined
    return `messages without a value for dedupe_by=${this.#settings.dedupeBy} are not deduplicated (${this.missingCount} so far)`
  }

  /**
   * Publishes those messages of a checked MPUB body that are new.
   *
   * @param next the sequence number that the first new message gets.
   * @param append stores `count` messages, which begin at `start` in `source`.
   * @returns the lowest sequence number among the originals of the duplicates; Infinity if there are none.
   */
  publishNew(
    source: Buffer,
    start: number,
    count: number,
    next: number,
    append: (start: number, count: number, bodyBytes: number) => void,
  ): number {
    const nowMs = this.#clock.now()
    let lowest = Infinity
    let sequence = next
    let run = start
    let runCount = 0
    let missing = 0
    const appendRun = (end: number): void => {
      if (runCount > 0) append(run, runCount, end - run - runCount * SIZE_BYTES)
      runCount = 0
    }
    try {
      let at = start
      for (let i = 0; i < count; i++) {
        if (i % MAX_STAGED === 0) this.#stage(source, at, Math.min(count - i, MAX_STAGED))
        const end = at + SIZE_BYTES + readUint32(source, at)
        const position = this.#positions[i % MAX_STAGED]!
        this.#hasId = position !== -1
        const first = this.#hasId ? this.#unlessReleased(this.#ids!.findStaged(position, nowMs)) : 0
        if (first === 0) {
          // Added immediately, since the next message in the batch may be its duplicate.
          this.#add(sequence, nowMs)
          if (!this.#hasId) missing += 1
          sequence += 1
          runCount += 1
        } else {
          this.count += 1
          lowest = Math.min(lowest, first)
          appendRun(at)
          run = end
        }
        at = end
      }
      appendRun(at)
    } catch (error) {
      this.forget(sequence - runCount, Infinity)
      throw error
    }
    this.missingCount += missing
    return lowest
  }

  /** Prepares the lookups for the next `count` messages of an MPUB body, which begin at `start`. Any headers have no id. */
  #stage(source: Buffer, start: number, count: number, hasHeaders = false): void {
    const id = this.#id
    let staged = 0
    let at = start
    for (let i = 0; i < count; i++) {
      const message = at + SIZE_BYTES
      const body = hasHeaders
        ? message + HEADERS_LENGTH_BYTES + source.readUInt16BE(message)
        : message
      at = message + readUint32(source, at)
      if (id.find(source, body, body, at)) {
        this.#ids ??= this.#makeIds()
        this.#ids.stage(staged, id.value.bytes, id.value.start, id.value.end)
        this.#positions[i] = staged++
      } else {
        this.#positions[i] = -1
      }
    }
    this.#ids?.prefetch(staged)
  }

  /**
   * Adds the token of a record found in the log, if it has one. Returns false for a published
   * cancellation, which has whatever headers its publisher gave it.
   */
  restoreCall(
    sequence: number,
    publishedMs: number,
    source: Buffer,
    headers: number,
    body: number,
  ): boolean {
    if (CANCEL.find(source, headers, body)) return false
    if (CALL.find(source, headers, body))
      this.#addCall(source, CALL.start, CALL.end, sequence, this.#timeOf(publishedMs))
    return true
  }

  /** Converts Unix ms in the past to the broker's clock. */
  #timeOf(publishedMs: number): number {
    return this.#clock.now() - Math.max(0, this.#clock.wallMs() - publishedMs)
  }

  /** Adds the id of a message found in the log at startup. Its headers, if any, end where its body begins. */
  restore(
    sequence: number,
    publishedMs: number,
    source: Buffer,
    headers: number,
    body: number,
    end: number,
    isCancellation = false,
  ): void {
    const isOwnRecord =
      isCancellation && this.restoreCall(sequence, publishedMs, source, headers, body)
    const cancelled = isCancellation ? cancelledBy(source, headers, body) : 0
    if (cancelled > 0) {
      this.release(cancelled)
      if (this.#settings.trackIds !== true && recordKindOf(source, body, end) === 'cancelled')
        this.#noteCancellation(cancelled, sequence)
      return
    }
    if (isOwnRecord) return
    const atMs = this.#timeOf(publishedMs)
    // Also if it is known. It was stored again, so a new window began, although the first may not seem to have ended.
    const first = this.#firstOf(source, headers, body, end, atMs)
    const directive =
      this.#hasId && this.#settings.trackIds === true
        ? directiveIn(source, headers, body)
        : undefined
    if (directive === REPLACE || (directive === CANCEL && isCancellation))
      this.releaseUnderAllKeys()
    if (isCancellation) this.release(first)
    else this.#add(sequence, atMs, directive !== undefined)
    if (directive === undefined || (directive === CANCEL && !isCancellation)) return
    this.findToken(source, directive, atMs)
    this.storedToken(sequence, atMs)
  }

  /** A standby follows its log for any length of time, so the list ends where the window does. */
  #noteCancellation(sequence: number, record: number): void {
    const all = this.restoredCancellations
    const oldest = this.#ids?.oldestSequence ?? Infinity
    while (all.length > 0 && all[0]!.record < oldest) all.shift()
    all.push({ sequence, record })
  }

  /** The messages `from`…`to` (exclusive) could not be stored, so they may be published again. */
  forget(from: number, to: number): void {
    this.#ids?.forget(from, to)
    this.#keyed?.forget(from, to)
    this.#tokens?.forget(from, to)
    this.#calls?.forget(from, to)
  }

  #firstOf(source: Buffer, headers: number, body: number, end: number, nowMs: number): number {
    const first = this.#lookUp(source, headers, body, end, nowMs)
    if (!this.isDefault || !this.#hasId) return first
    // A job may arrive before its queue is declared. It is no duplicate if it names an earlier one on purpose.
    const isCancellation = CANCEL.find(source, headers, body)
    if (isCancellation) {
      this.release(first)
      this.#hasId = false
      return 0
    }
    if (first === 0) return 0
    return REPLACE.find(source, headers, body) || isSet(REUSE, source, headers, body) ? 0 : first
  }

  #lookUp(source: Buffer, headers: number, body: number, end: number, nowMs: number): number {
    const id = this.#id
    this.#checkedMs = nowMs
    this.#hasId = id.find(source, headers, body, end)
    if (!this.#hasId) return 0
    this.#source = source
    this.#headers = headers
    this.#body = body
    this.#end = end
    this.#ids ??= this.#makeIds()
    // The id's own lookup comes last, because an `add` continues it.
    const follower = this.#ids.hasFollowers ? this.#findFollower(this.#ids, nowMs) : 0
    const latest = this.#ids.find(id.value.bytes, id.value.start, id.value.end, nowMs) || follower
    this.#latest = latest
    this.#latestContent = latest > 0 && follower === 0 ? this.#ids.foundContent : UNKNOWN_CONTENT
    const orderBy = this.#isPartition ? this.#settings.dedupeWithin : undefined
    if (orderBy === undefined) return this.#unlessReleased(latest)
    this.#keyed ??= new KeyedIds(orderBy, this.#ids, Math.floor(this.#random() * 2 ** 32))
    this.#keyed.pair.read(source, headers, body, end)
    return this.#unlessReleased(this.#keyed.find(id.value, latest))
  }

  #makeIds(): PublishedIds {
    const { dedupeCount, dedupeForMs } = this.#settings
    return new PublishedIds(dedupeCount, dedupeForMs, Math.floor(this.#random() * 2 ** 32))
  }

  #add(sequence: number, nowMs: number, hasToken = false): void {
    if (!this.#hasId) return
    this.#ids!.add(sequence, nowMs, this.#contentToKeep(hasToken))
    this.#keyed?.add(this.#id.value, sequence, this.#settings.trackIds === true)
  }
}
