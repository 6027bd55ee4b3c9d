// Stores a queue's schedules in the queue's own log. nsqd decides when they are due and what their jobs
// are, and this class makes each change and each run atomic. See docs/dev/schedules.md.

import { extensionBytesAt, frameBytesAt, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import type { CallKey } from '../dedupe/call-keys.ts'
import { frameOf } from '../history/stored-message.ts'
import { diskFailure, PublishFailure, whenStored } from '../log/outcomes.ts'
import { SCHEDULES_FORMAT } from '../storage/stored-state.ts'
import type { Clock } from '../time/clock.ts'
import { KeptRecords } from './kept-records.ts'
import {
  encodeRecord,
  encodeRun,
  isScheduleRecord,
  type Progress,
  readHead,
  readSchedule,
  type RecordKind,
  type StoredSchedule,
} from './records.ts'
import { restoreSchedules } from './restore.ts'
import { type Entry, ScheduleIndex } from './schedule-index.ts'
import type { ScheduledPart } from './scheduled-part.ts'
import { Upkeep } from './upkeep.ts'

const NOTHING = { definition: '', wakeMs: 0, afterMs: 0, lastMs: 0, skipped: 0 }

/** Progress that no record has yet. */
interface Unsaved extends Omit<Progress, 'skipped'> {
  /** Unknown if only a job tells of the progress. */
  readonly skipped?: number
  /** The job that proves it; 0 if this log has none. */
  readonly job: number
  /** Unknown likewise. */
  readonly definition?: string
}

/**
 * The schedules of one log. A change takes effect at once, and is taken back if the turn's write fails.
 * Methods that read or write the log throw a {@link PublishFailure}.
 */
export class LogSchedules {
  readonly kept = new KeptRecords()
  /** False until {@link restore} has ended. The log then keeps everything. */
  isRestored: boolean
  /** Called when a schedule may have become the next that is due, and when the log closes. */
  onChange: () => void = () => undefined
  readonly #part: ScheduledPart
  readonly #index = new ScheduleIndex()
  readonly #upkeep: Upkeep
  readonly #unsaved = new Map<Entry, Unsaved>()
  /** Takes back this turn's changes, which begin with the message {@link #turnFrom}. */
  #undo: (() => void)[] = []
  #turnFrom = 0
  /** The records that are not known to be durable, end exclusive. */
  #unconfirmedFrom = 0
  #unconfirmedTo = 0

  /** @param isNew whether the log is known to have no records. */
  constructor(part: ScheduledPart, clock: Clock, isNew: boolean) {
    this.#part = part
    this.isRestored = isNew
    this.#upkeep = new Upkeep(part, clock, this.kept, {
      count: () => this.count,
      saveProgress: () => this.saveProgress(),
      copyForward: (record) => this.#copyForward(record),
      raiseFloor: () => this.#append('removed', { ...NOTHING, id: '' }, undefined),
    })
  }

  /** @param from earlier records are ignored. @throws file system errors. */
  *restore(from: number): Steps<void> {
    const unrecorded = yield* restoreSchedules(this.#part, this.#index, this.kept, from)
    for (const [entry, { dueMs, job }] of unrecorded)
      this.#unsaved.set(entry, { afterMs: dueMs, lastMs: dueMs, wakeMs: dueMs, job })
    this.#unconfirmedFrom = this.#part.log.firstSequence
    this.#unconfirmedTo = this.#part.log.endSequence
    this.isRestored = true
    this.#upkeep.request()
  }

  get count(): number {
    return this.#index.count
  }

  /** The schedule to look at next, and when. */
  get earliest(): Readonly<Pick<Entry, 'id' | 'dueMs'>> | undefined {
    return this.#index.earliest
  }

  /** Up to `limit` ids that follow `after` and begin with `prefix`, in order. */
  list(prefix: string, after: string, limit: number): string[] {
    const ids: string[] = []
    for (const { id } of this.#index.from(after > prefix ? after : prefix)) {
      if (ids.length === limit || !id.startsWith(prefix)) break
      if (id !== after) ids.push(id)
    }
    return ids
  }

  countWith(prefix: string): number {
    return this.#index.countWith(prefix)
  }

  has(id: string): boolean {
    return this.#index.find(id) !== undefined
  }

  /** May block on a read. */
  find(id: string): StoredSchedule | undefined {
    const entry = this.#index.find(id)
    if (entry === undefined) return undefined
    if (entry.record >= this.#part.log.committedSequence && !this.#part.isExiting) {
      // Only a committed record can be read, and its write may fail.
      this.#part.commit()
      return this.find(id)
    }
    const stored = this.#read(entry.record, readSchedule)
    if (stored === undefined) return this.#forgetLost(entry)
    const unsaved = this.#unsaved.get(entry)
    if (unsaved === undefined || unsaved.afterMs < stored.afterMs) return stored
    const { afterMs, lastMs, wakeMs } = unsaved
    const { skipped = stored.skipped, definition = stored.definition } = unsaved
    return { id, definition, afterMs, lastMs, wakeMs, skipped }
  }

  /** What the call with this key has done, if its record is still in the deduplication window. */
  resultOf(call: CallKey): RecordKind | undefined {
    const { intake, log } = this.#part
    if (intake.findCall(call) >= log.committedSequence) this.#part.commit()
    const record = intake.findCall(call)
    return record === 0 ? undefined : this.#read(record, readHead)?.kind
  }

  // ---- Changes --------------------------------------------------------------------------------------------------

  /** Adds or replaces a schedule. */
  set(schedule: StoredSchedule, dueMs: number, call?: CallKey): 'added' | 'replaced' {
    const known = this.#index.find(schedule.id)
    const kind = known === undefined ? 'added' : 'replaced'
    const record = this.#append(kind, schedule, known, call)
    if (known === undefined) {
      const entry = { id: schedule.id, record, dueMs, slot: 0 }
      this.#index.add(entry)
      this.#undo.push(() => this.#index.delete(entry))
    } else {
      this.#move(known, record, dueMs)
    }
    this.onChange()
    return kind
  }

  /** Records a change of an existing schedule's state. Like its progress, that may use the disk's reserve. */
  update(schedule: StoredSchedule, dueMs: number): void {
    const entry = this.#index.find(schedule.id)!
    this.#move(entry, this.#append('advanced', schedule, entry), dueMs)
    this.onChange()
  }

  /** Returns false if there is no such schedule. */
  remove(id: string, call?: CallKey): boolean {
    const entry = this.#index.find(id)
    if (entry === undefined) return false
    this.#append('removed', { ...NOTHING, id }, entry, call)
    this.#index.delete(entry)
    this.#undo.push(() => this.#index.add(entry))
    return true
  }

  /**
   * Resolves once all changes so far are as durable as a publish. An answer that changes nothing waits
   * too, since it may rest on another call's change.
   *
   * @throws {PublishFailure}, {NotDurable}
   */
  async confirm(): Promise<void> {
    const { intake, log, moves, durability, kind } = this.#part
    const [from, to] = [this.#unconfirmedFrom, this.#unconfirmedTo]
    if (from >= to) return
    try {
      await whenStored(intake, from, to)
    } catch (error) {
      if (kind === 'partition' || !log.exists(to - 1)) throw error
      // The records are in effect although their sync has failed, so only another sync can end the doubt.
      await moves.syncSuccessors(log, [from, to]).catch(() => Promise.reject(error))
      await durability.confirm()
      if (this.#part.isExiting) throw error
    }
    this.#unconfirmedFrom = Math.max(this.#unconfirmedFrom, to)
  }

  // ---- Runs -----------------------------------------------------------------------------------------------------

  /** Changes when a schedule is looked at next. A restart forgets that. */
  wakeAt(id: string, ms: number): void {
    const entry = this.#index.find(id)
    if (entry !== undefined) this.#index.setDue(entry, ms)
  }

  /**
   * Appends the job of a due time, unless its id is taken. The job names the schedule's record, and so proves
   * the run by itself until {@link saveProgress} has recorded it.
   *
   * @param after the schedule after this run.
   * @param jobWith builds the job in PUB_EXT format, given its value for `RUN_HEADER`.
   * @returns false if the id is taken. The schedule has not advanced then.
   */
  run(after: StoredSchedule, nextMs: number, jobWith: (proof: string) => Buffer): boolean {
    const { intake, log } = this.#part
    const entry = this.#index.find(after.id)!
    const job = jobWith(encodeRun(intake.idOf(entry.record), after.afterMs))
    const sequence = log.endSequence
    intake.publishRun(job)
    if (log.endSequence === sequence) return false
    // A kill must not lose a job that was delivered.
    log.forceWrite()
    const earlier = this.#unsaved.get(entry)
    this.#keep(this.kept.jobs, sequence, 0, [earlier?.job ?? 0])
    this.#setUnsaved(entry, { ...after, lastMs: after.afterMs, job: sequence })
    this.#move(entry, entry.record, nextMs)
    return true
  }

  /** Passes due times that are skipped, or whose job is stored in another log. */
  advance(after: StoredSchedule, nextMs: number): void {
    const entry = this.#index.find(after.id)
    if (entry === undefined) return
    // This must not be taken back with the turn's write, since the job would then be made again.
    if (this.#undo.length > 0 && this.#unsaved.has(entry)) this.#part.commit()
    this.#unsaved.set(entry, { ...after, job: this.#unsaved.get(entry)?.job ?? 0 })
    this.#index.setDue(entry, nextMs)
    this.#upkeep.request()
  }

  /** Appends a record for each schedule that has advanced. What is refused is tried again later. */
  saveProgress(): void {
    for (const [entry, { definition, afterMs, lastMs, wakeMs, skipped = 0 }] of this.#unsaved) {
      const { id } = entry
      const schedule =
        definition === undefined
          ? this.find(id)
          : { id, definition, afterMs, lastMs, wakeMs, skipped }
      if (schedule !== undefined)
        this.#move(entry, this.#append('advanced', schedule, entry), entry.dueMs)
    }
  }

  // ---- The log --------------------------------------------------------------------------------------------------

  /** Must be called after each commit. One write has all messages of a turn, so they are lost together. */
  committed(): void {
    if (this.#undo.length === 0) return
    const undo = this.#undo
    this.#undo = []
    if (this.#part.log.exists(this.#turnFrom)) return
    for (const one of undo.toReversed()) one()
    this.onChange()
  }

  /** Must be called when the log is closed or deleted, or its messages have moved to another. */
  stop(): void {
    this.#upkeep.stop()
    this.onChange()
  }

  /** @param entry the schedule whose record the new one supersedes. */
  #append(
    kind: RecordKind,
    schedule: StoredSchedule,
    entry: Entry | undefined,
    call?: CallKey,
  ): number {
    const { intake, log, saver } = this.#part
    const { kept } = this
    const floor = kept.floorAt(log.endSequence)
    const isPublish = kind === 'added' || kind === 'replaced'
    saver.raiseVersion(SCHEDULES_FORMAT)
    const record = intake.appendRecord(encodeRecord(kind, floor, schedule, call), call, isPublish)
    if (record === undefined) throw new PublishFailure('other', 'this log takes no records')
    const superseded = entry ? [entry.record, this.#unsaved.get(entry)?.job ?? 0] : []
    this.#keep(kind === 'removed' ? kept.removals : kept.definitions, record, floor, superseded)
    if (entry !== undefined) this.#setUnsaved(entry, undefined)
    const [from, to] = [this.#unconfirmedFrom, this.#unconfirmedTo]
    if (from >= to) this.#unconfirmedFrom = record
    this.#unconfirmedTo = record + 1
    this.#undo.push(() => (this.#unconfirmedTo = to))
    return record
  }

  #keep(...change: Parameters<KeptRecords['add']>): void {
    if (this.#undo.length === 0) this.#turnFrom = change[1]
    this.#undo.push(this.kept.add(...change))
    this.#upkeep.request()
  }

  #move(entry: Entry, record: number, dueMs: number): void {
    const { record: formerRecord, dueMs: formerMs } = entry
    entry.record = record
    this.#index.setDue(entry, dueMs)
    this.#undo.push(() => {
      entry.record = formerRecord
      this.#index.setDue(entry, formerMs)
    })
  }

  #setUnsaved(entry: Entry, unsaved: Unsaved | undefined): void {
    const all = this.#unsaved
    const former = all.get(entry)
    if (former === unsaved) return
    const set = (value: Unsaved | undefined): void =>
      void (value === undefined ? all.delete(entry) : all.set(entry, value))
    set(unsaved)
    this.#undo.push(() => set(former))
  }

  /** Writes a schedule's record again, unless it is superseded, so that the floor can pass it. */
  #copyForward(record: number): void {
    const id = this.#read(record, readHead)?.id
    const entry = id === undefined ? undefined : this.#index.find(id)
    const schedule = entry?.record === record ? this.find(entry.id) : undefined
    if (schedule !== undefined)
      this.#move(entry!, this.#append('advanced', schedule, entry), entry!.dueMs)
  }

  /** Undefined if the log has no such record. */
  #read<T>(record: number, read: (source: Buffer, body: number, end: number) => T): T | undefined {
    if (this.#part.isExiting) throw new PublishFailure('maintenance', 'exiting')
    let frame
    try {
      frame = frameOf(this.#part, record)
    } catch (error) {
      throw diskFailure(error as Error)
    }
    if (frame === undefined) return undefined
    const { bytes, start } = frame
    const begin = start + MESSAGE_BODY_OFFSET
    const body = begin + extensionBytesAt(bytes, begin)
    if (!isScheduleRecord(bytes, begin + HEADERS_AT, body)) return undefined
    return read(bytes, body, start + frameBytesAt(bytes, start))
  }

  /** For a schedule whose record is damaged. */
  #forgetLost(entry: Entry): undefined {
    const { leadership, logger, log } = this.#part
    if (leadership !== undefined) {
      // The stream still has the record.
      leadership.onDamage(log.segments?.find(entry.record)?.file ?? this.#part.name)
      throw new PublishFailure('replication', "this node's copy of the partition is damaged")
    }
    if (this.#undo.length > 0) this.#part.commit()
    logger.error(`schedule ${JSON.stringify(entry.id)} is lost: its record is damaged`, {
      about: 'loss',
    })
    this.#index.delete(entry)
    this.#unsaved.delete(entry)
    this.kept.definitions.delete(entry.record)
    return undefined
  }
}
