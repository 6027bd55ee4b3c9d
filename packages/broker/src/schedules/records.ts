// The format of the records that store a queue's schedules in its log. See docs/dev/schedules.md#the-records.
//
// A record is addressed like a cancellation record, so no channel delivers or counts it. It has the header
// `##schedule`, and `##call` if a call with a token has written it.
//
//   body => kind(uint8) floor(uint48) wake(uint48) after(uint48) last(uint48) skipped(uint48) id-bytes(uint8) id definition
//
// Every record below `floor` is obsolete. The other numbers are those of `Progress`.
//
// A job that a run appends to the same log has the header `##scheduled`, which is the message id of its
// schedule's record, a slash, and the due time.

import { HeaderFinder, HEADERS_LENGTH_BYTES, MESSAGE_ID_BYTES, readSequence } from '@tsq/protocol'

import { callHeaderOf, type CallKey } from '../dedupe/call-keys.ts'
import { CANCEL } from '../dedupe/directives.ts'

const RECORD = new HeaderFinder('##schedule')
export const RUN_HEADER = '##scheduled'
const RUN = new HeaderFinder(RUN_HEADER)

/** By their number in a record. A removal without an id only raises the floor. */
const KINDS = ['added', 'replaced', 'advanced', 'removed'] as const
export type RecordKind = (typeof KINDS)[number]

const UINT48_BYTES = 6
const MAX_UINT48 = 2 ** 48 - 1
const FLOOR_AT = 1
const WAKE_AT = 7
const AFTER_AT = 13
const LAST_AT = 19
const SKIPPED_AT = 25
const ID_BYTES_AT = 31
const ID_AT = 32

/** How far a schedule has come. Times are Unix ms. */
export interface Progress {
  /** The due times up to this one have run, or are skipped. */
  readonly afterMs: number
  /** The last due time that has made a job; 0 if none has. */
  readonly lastMs: number
  /** How many due times have made no job, because a job with its id was pending. */
  readonly skipped: number
  /** When to look at the schedule after a restart. This is at most its next due time. */
  readonly wakeMs: number
}

export interface StoredSchedule extends Progress {
  /** At most 255 bytes. */
  readonly id: string
  /** What nsqd needs to find the due times and to make the jobs. The broker does not read it. */
  readonly definition: string
}

/** What opening a log needs of a record. */
export interface RecordHead {
  readonly kind: RecordKind
  readonly floor: number
  readonly wakeMs: number
  readonly id: string
}

/** Builds a record in PUB_EXT format: length(uint16) JSON body. */
export function encodeRecord(
  kind: RecordKind,
  floor: number,
  { id, definition, wakeMs, afterMs, lastMs, skipped }: StoredSchedule,
  call: CallKey | undefined,
): Buffer {
  const headers = `{"##schedule":"1"${callHeaderOf(call)}}`
  const body = HEADERS_LENGTH_BYTES + headers.length
  const idBytes = Buffer.byteLength(id)
  const record = Buffer.allocUnsafe(body + ID_AT + idBytes + Buffer.byteLength(definition))
  record.writeUInt16BE(headers.length)
  record.write(headers, HEADERS_LENGTH_BYTES, 'latin1')
  record[body] = KINDS.indexOf(kind)
  record.writeUIntBE(floor, body + FLOOR_AT, UINT48_BYTES)
  record.writeUIntBE(Math.min(wakeMs, MAX_UINT48), body + WAKE_AT, UINT48_BYTES)
  record.writeUIntBE(afterMs, body + AFTER_AT, UINT48_BYTES)
  record.writeUIntBE(lastMs, body + LAST_AT, UINT48_BYTES)
  record.writeUIntBE(skipped, body + SKIPPED_AT, UINT48_BYTES)
  record.writeUInt8(idBytes, body + ID_BYTES_AT)
  record.write(id, body + ID_AT)
  record.write(definition, body + ID_AT + idBytes)
  return record
}

/** @param headers of a message that is addressed as a record. A published `##cancel` may have any other header. */
export function isScheduleRecord(source: Buffer, headers: number, body: number): boolean {
  return RECORD.find(source, headers, body) && !CANCEL.find(source, headers, body)
}

export function readHead(source: Buffer, body: number): RecordHead {
  return {
    kind: KINDS[source[body]!]!,
    floor: source.readUIntBE(body + FLOOR_AT, UINT48_BYTES),
    wakeMs: source.readUIntBE(body + WAKE_AT, UINT48_BYTES),
    id: source.toString('utf8', body + ID_AT, definitionAt(source, body)),
  }
}

export function readSchedule(source: Buffer, body: number, end: number): StoredSchedule {
  const { id, wakeMs } = readHead(source, body)
  return {
    id,
    definition: source.toString('utf8', definitionAt(source, body), end),
    wakeMs,
    afterMs: source.readUIntBE(body + AFTER_AT, UINT48_BYTES),
    lastMs: source.readUIntBE(body + LAST_AT, UINT48_BYTES),
    skipped: source.readUIntBE(body + SKIPPED_AT, UINT48_BYTES),
  }
}

function definitionAt(source: Buffer, body: number): number {
  return body + ID_AT + source[body + ID_BYTES_AT]!
}

/** The value of {@link RUN_HEADER}. */
export function encodeRun(recordId: string, dueMs: number): string {
  return `${recordId}/${dueMs}`
}

/** Undefined unless the job at `sequence` names a record of its own log. */
export function readRun(
  source: Buffer,
  headers: number,
  body: number,
  idPrefixes: readonly number[],
  sequence: number,
): { readonly record: number; readonly dueMs: number } | undefined {
  if (!RUN.find(source, headers, body)) return undefined
  const record = readSequence(source, RUN.start, idPrefixes, sequence)
  const dueMs = Number(source.toString('latin1', RUN.start + MESSAGE_ID_BYTES + 1, RUN.end))
  const isTime = Number.isInteger(dueMs) && dueMs > 0 && dueMs < MAX_UINT48
  return record > 0 && isTime ? { record, dueMs } : undefined
}
