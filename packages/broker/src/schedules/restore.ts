// Rebuilds a log's schedules from its records. Nothing else stores them.

import { extensionBytesAt, frameBytesAt, HEADERS_AT, MESSAGE_BODY_OFFSET } from '@tsq/protocol'

import type { Steps } from '../base/steps.ts'
import { CANCELLATION_MARKER } from '../dedupe/directives.ts'
import type { BatchScanner } from '../log/reading/scan.ts'
import type { PartState } from '../part/part-state.ts'
import type { KeptRecords } from './kept-records.ts'
import { isScheduleRecord, readHead, readRun, type RecordHead } from './records.ts'
import type { Entry, ScheduleIndex } from './schedule-index.ts'

/** How much of the log one step reads. */
const STEP_BYTES = 256 * 1024
const STEP_ENTRIES = 16_384

/** A run whose job is in the log, and whose record a crash has lost. */
export interface UnrecordedRun {
  readonly dueMs: number
  readonly job: number
}

/**
 * Fills an empty index. All of the log must be on disk, as it is when it opens.
 *
 * @param from earlier records are ignored.
 * @throws file system errors.
 */
export function* restoreSchedules(
  part: PartState,
  index: ScheduleIndex,
  kept: KeptRecords,
  from: number,
): Steps<Map<Entry, UnrecordedRun>> {
  const { log, idPrefixes } = part
  /** By the sequence number of the record that the job names. */
  const runs = new Map<number, UnrecordedRun>()

  function addRecord(record: number, { kind, floor, wakeMs, id }: RecordHead): void {
    const entry = index.find(id)
    const earlier = entry?.record ?? 0
    const superseded = [earlier, runs.get(earlier)?.job ?? 0]
    runs.delete(earlier)
    kept.add(kind === 'removed' ? kept.removals : kept.definitions, record, floor, superseded)
    if (entry === undefined) {
      if (kind !== 'removed') index.add({ id, record, dueMs: wakeMs, slot: 0 })
    } else if (kind === 'removed') {
      index.delete(entry)
    } else {
      entry.record = record
      index.setDue(entry, wakeMs)
    }
  }

  function addBatch(scanner: BatchScanner, first: number): void {
    const { firstSequence, count, dueMs } = scanner.header
    const frames = scanner.frames()
    for (let i = 0, at = 0; i < count; i++, at += frameBytesAt(frames, at)) {
      const sequence = firstSequence + i
      if (sequence < first || !log.exists(sequence)) continue
      const begin = at + MESSAGE_BODY_OFFSET
      const [headers, body] = [begin + HEADERS_AT, begin + extensionBytesAt(frames, begin)]
      if (dueMs === CANCELLATION_MARKER) {
        if (isScheduleRecord(frames, headers, body)) addRecord(sequence, readHead(frames, body))
        continue
      }
      const run = readRun(frames, headers, body, idPrefixes, sequence)
      if (run === undefined || !kept.definitions.has(run.record)) continue
      const earlier = runs.get(run.record)
      if (run.dueMs <= (earlier?.dueMs ?? 0)) continue
      kept.add(kept.jobs, sequence, 0, [earlier?.job ?? 0])
      runs.set(run.record, { dueMs: run.dueMs, job: sequence })
    }
  }

  /** Returns where to continue. A segment's file may be closed between two steps. */
  function readStep(first: number, end: number): number {
    const scanner = log.scanFrom(first)
    let next = first
    for (let bytes = 0; bytes < STEP_BYTES || next === first;) {
      if (scanner?.next() !== true) return end
      const { firstSequence, count, framesBytes, hasHeaders, dueMs } = scanner.header
      if (hasHeaders && (dueMs === 0 || dueMs === CANCELLATION_MARKER)) addBatch(scanner, first)
      if (scanner.damages.splice(0).length > 0) reportDamage(part, firstSequence)
      next = Math.max(next, firstSequence + count)
      bytes += framesBytes
    }
    return next
  }

  for (const [first, end] of log.segmentRanges()) {
    for (let next = Math.max(first, from); next < end;) {
      try {
        next = readStep(next, end)
      } catch (error) {
        throw log.readFailure(first, error as Error)
      }
      yield
    }
  }
  return yield* settle(index, kept, runs)
}

/** Drops the schedules below the floor, whose removals may be gone, and finds the others' runs. */
function* settle(
  index: ScheduleIndex,
  kept: KeptRecords,
  runs: Map<number, UnrecordedRun>,
): Steps<Map<Entry, UnrecordedRun>> {
  const removed: Entry[] = []
  const unrecorded = new Map<Entry, UnrecordedRun>()
  let count = 0
  for (const entry of index.from('')) {
    const run = runs.get(entry.record)
    if (entry.record < kept.floor) removed.push(entry)
    else if (run !== undefined) unrecorded.set(entry, run)
    if (++count % STEP_ENTRIES === 0) yield
  }
  for (const entry of removed) {
    index.delete(entry)
    kept.definitions.delete(entry.record)
    if (++count % STEP_ENTRIES === 0) yield
  }
  // The other jobs name a record that was superseded or removed.
  for (const { record } of unrecorded.keys()) runs.delete(record)
  for (const { job } of runs.values()) kept.jobs.delete(job)
  return unrecorded
}

function reportDamage({ logger }: PartState, sequence: number): void {
  logger.error(
    `the log is damaged before message ${sequence}: a schedule that was stored there is lost or outdated, and one that was removed there may be back`,
    { about: 'loss' },
  )
}
