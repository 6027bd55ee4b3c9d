// The format of finished records. A record is a copy of its message with these headers added, and
// its own timestamp says when the message ended:
//
//   ##finished_id        the message id and the channel's epoch, as in a dead letter
//   ##finished_as        one of ENDINGS
//   ##finished_attempts  the number of deliveries
//   ##finished_added     when the message was published, or its `##added`, in ISO 8601
//   ##finished_started   when its last delivery began, if known
//   ##finished_by        the consumer of that delivery, if known
//   ##finished_error     the error of the last failed attempt, if known
//   ##finished_interruptions  how many runs ended with their worker; absent if none did
//   ##finished_letter    for a dropped dead letter: its own id, and the epoch of the channel that kept it
//   ##finished_result    the size of the handler's result, which follows the body as JSON; 0 for no value
//   ##finished_result_error  why the handler's result could not be stored
//
// A result is no header, because all headers together have at most 64 KiB.

import {
  extensionBytesAt,
  FRAME_SIZE_BYTES,
  frameBytesAt,
  type HandlerResult,
  HeaderFinder,
  HEADERS_AT,
  HEADERS_LENGTH_BYTES,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_BYTES,
} from '@tsq/protocol'

import type { FoundFrame } from '../../log/reading/found-frame.ts'
import {
  ADDED,
  addedMsAt,
  changeHeaders,
  failureHeadersOf,
  isDeadLetterHeader,
} from '../dead/format.ts'
import { isRepeatHeader, isWithinHeaderLimits, shortError } from '../../base/repeats.ts'

/** `unknown` is for a FIN with which a client has probably given up, without calling its handler. */
export const ENDINGS = [
  'completed',
  'cancelled',
  'replaced',
  'expired',
  'dropped',
  'unknown',
] as const
export type Ending = (typeof ENDINGS)[number]

/** What a record adds to its message. Messages that end together share one object. */
export interface EndDetails {
  readonly ending: Ending
  readonly epoch: number
  readonly attempts: number
  /** In Unix ms. */
  readonly startedMs: number | undefined
  readonly by: string | undefined
  readonly interruptions?: number
  readonly error?: string | undefined
  readonly result?: HandlerResult | undefined
}

const PREFIX = '##finished_'
export const RECORD_ID = new HeaderFinder(`${PREFIX}id`)
export const RECORD_ENDING = new HeaderFinder(`${PREFIX}as`)
export const RECORD_LETTER = new HeaderFinder(`${PREFIX}letter`)
const RECORD_RESULT = new HeaderFinder(`${PREFIX}result`)
const NAMES = ['id', 'as', 'attempts', 'added', 'started', 'by', 'error', 'interruptions']
/** The headers that few messages have, so that one scan rules them all out. */
const RARE_HEADERS = [
  ...[...NAMES, 'result_error'].map((name) => new HeaderFinder(PREFIX + name)),
  RECORD_LETTER,
  RECORD_RESULT,
  ADDED,
]
const BEFORE_ID = Buffer.from(`"${PREFIX}id":"`)
const NO_HEADERS = Buffer.from('{}')
const MAX_NAME_LENGTH = 512
const COMMA = 0x2c
const CLOSING_BRACE = 0x7d
const OPENING_BRACE = 0x7b
const SPACE = 0x20

/** Holds the record that was encoded last, unless that is larger. */
const scratch = Buffer.allocUnsafeSlow(64 * 1024)
let lastSuffix: { details: EndDetails; addedMs: number; bytes: Buffer } | undefined

/** Builds a record in PUB_EXT format: length(uint16) JSON body. It is valid until the next call. */
export function encodeRecord(frame: FoundFrame, details: EndDetails): Buffer {
  const { bytes, start, hasHeaders } = frame
  const begin = start + MESSAGE_BODY_OFFSET
  const body = hasHeaders ? begin + extensionBytesAt(bytes, begin) : begin
  const end = start + frameBytesAt(bytes, start)
  const json = begin + HEADERS_AT
  const rare = body > json ? HeaderFinder.firstOf(RARE_HEADERS, bytes, json, body) : undefined
  let own = body > json ? bytes.subarray(json, body) : NO_HEADERS
  if (rare !== undefined && rare !== ADDED) own = ownHeadersOf(frame)
  const suffix = suffixOf(details, addedMsAt(bytes, start, rare !== undefined))
  const maxHeaders = own.length + BEFORE_ID.length + MESSAGE_ID_BYTES + suffix.length
  const result = details.result?.json ?? ''
  const maxBytes = HEADERS_LENGTH_BYTES + maxHeaders + end - body + Buffer.byteLength(result)
  const record = maxBytes <= scratch.length ? scratch : Buffer.allocUnsafeSlow(maxBytes)

  // Reopen the message's JSON object, which may be empty and may have white space around its end.
  record.set(own, HEADERS_LENGTH_BYTES)
  let at = HEADERS_LENGTH_BYTES + own.length - 1
  while (record[at] !== CLOSING_BRACE) at -= 1
  while (record[at - 1]! <= SPACE) at -= 1
  if (record[at - 1] !== OPENING_BRACE) record[at++] = COMMA

  record.set(BEFORE_ID, at)
  at += BEFORE_ID.length
  for (let from = begin - MESSAGE_ID_BYTES; from < begin; from++) record[at++] = bytes[from]!
  record.set(suffix, at)
  at += suffix.length
  record.writeUInt16BE(at - HEADERS_LENGTH_BYTES, 0)
  at += bytes.copy(record, at, body, end)
  return record.subarray(0, result === '' ? at : at + record.write(result, at))
}

/**
 * Separates a record's result from its message. The frame is a copy if the record has a result, and
 * is otherwise the one that was given.
 */
export function splitRecord(frame: FoundFrame): { frame: FoundFrame; resultJson?: string } {
  const { bytes, start, hasHeaders } = frame
  if (!hasHeaders || !RECORD_RESULT.findInFrame(bytes, start)) return { frame }
  const size = Number(bytes.toString('latin1', RECORD_RESULT.start, RECORD_RESULT.end))
  const begin = start + MESSAGE_BODY_OFFSET
  const end = start + frameBytesAt(bytes, start)
  // A publisher may have given an earlier release's record a header of this name.
  if (!(size >= 0 && size <= end - begin - extensionBytesAt(bytes, begin))) return { frame }
  const copy = Buffer.from(bytes.subarray(start, end - size))
  copy.writeUInt32BE(copy.length - FRAME_SIZE_BYTES)
  return {
    frame: { ...frame, bytes: copy, start: 0 },
    resultJson: bytes.toString('utf8', end - size, end),
  }
}

/** Builds the record of a dead letter that was dropped, from what the letter says of its message. */
export function encodeDroppedRecord(
  { bytes, start, hasHeaders }: FoundFrame,
  epoch: number,
): Buffer {
  const failure = failureHeadersOf(bytes, start, hasHeaders).set('as', 'dropped')
  const added = [...failure]
    .filter(([name]) => NAMES.includes(name))
    .map(([name, text]) => [PREFIX + name, shortError(text)] as const)
  const idEnd = start + MESSAGE_BODY_OFFSET
  const letterId = bytes.toString('latin1', idEnd - MESSAGE_ID_BYTES, idEnd)
  const headers = { ...Object.fromEntries(added), [`${PREFIX}letter`]: `${letterId}/${epoch}` }
  return changeHeaders(bytes, start, hasHeaders, isEndingHeader, headers)
}

/** The message's headers as JSON, without any that could be mistaken for those of the record. */
function ownHeadersOf({ bytes, start }: FoundFrame): Buffer {
  const copy = changeHeaders(bytes, start, true, isRecordHeader, {})
  return copy.subarray(HEADERS_LENGTH_BYTES, HEADERS_LENGTH_BYTES + copy.readUInt16BE(0))
}

/** The JSON that follows the message id. Consecutive records often have the same. */
function suffixOf(details: EndDetails, addedMs: number): Buffer {
  if (lastSuffix?.details === details && lastSuffix.addedMs === addedMs) return lastSuffix.bytes
  const { ending, epoch, attempts, startedMs, by, interruptions = 0, error, result } = details
  const members = JSON.stringify({
    '##finished_as': ending,
    '##finished_attempts': String(attempts),
    '##finished_added': new Date(addedMs).toISOString(),
    // The two times come from different clocks, which can differ by a millisecond.
    '##finished_started':
      startedMs === undefined ? undefined : new Date(Math.max(startedMs, addedMs)).toISOString(),
    '##finished_by': by?.slice(0, MAX_NAME_LENGTH),
    '##finished_error': error && shortError(error),
    '##finished_interruptions': interruptions > 0 ? String(interruptions) : undefined,
    '##finished_result':
      result?.json === undefined ? undefined : String(Buffer.byteLength(result.json)),
    '##finished_result_error': result?.error && shortError(result.error),
  })
  lastSuffix = { details, addedMs, bytes: Buffer.from(`/${epoch}",${members.slice(1)}`) }
  return lastSuffix.bytes
}

/**
 * Rebuilds the message of a record in PUB_EXT format, without its original delay.
 *
 * @param needsId whether it gets its original message id as its publish id.
 */
export function messageOfRecord(record: FoundFrame, needsId: boolean): Buffer {
  const { bytes, start } = splitRecord(record).frame
  const marks: Record<string, string> = { '##repeat': 'rerun' }
  if (needsId && RECORD_ID.findInFrame(bytes, start))
    marks['##id'] = bytes.toString('latin1', RECORD_ID.start, RECORD_ID.start + MESSAGE_ID_BYTES)
  const isLeftOut = (name: string): boolean =>
    isRecordHeader(name) || isRepeatHeader(name) || name === '##defer' || Object.hasOwn(marks, name)
  const marked = changeHeaders(bytes, start, true, isLeftOut, marks)
  return isWithinHeaderLimits(marked) ? marked : changeHeaders(bytes, start, true, isLeftOut, {})
}

function isRecordHeader(name: string): boolean {
  return name.startsWith(PREFIX)
}

function isEndingHeader(name: string): boolean {
  return isDeadLetterHeader(name) || isRecordHeader(name)
}
