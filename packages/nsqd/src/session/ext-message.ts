// Hot: runs for every message that is published with headers.
//
// message => length(uint16) headers(JSON) body

import { delayOf, directiveIn, isFamily, type Publisher } from '@tsq/broker'
import {
  checkHeadersForDelay,
  HeaderError,
  HeaderFinder,
  HEADERS_LENGTH_BYTES,
  longestDelayOf,
  MAX_HEADERS_BYTES,
  NUMBERED_HEADER_BYTES,
  parseFamily,
} from '@tsq/protocol'

/** The length of `{}`, which counts as no headers. */
const EMPTY_BYTES = 2

/** `{"` */
const FIRST_MEMBER = 0x7b22

const id = new HeaderFinder('##id', { isRare: true })
const key = new HeaderFinder('##key')
const traceId = new HeaderFinder('##trace_id', { isRare: true })

/**
 * Returns its delay, for {@link checkDelay}. For a job with children, that is the longest of theirs.
 *
 * @throws {HeaderError} if the message in `source` has no body, invalid headers or invalid children.
 */
export function checkExtMessage(source: Buffer, start: number, end: number): number {
  if (end - start < HEADERS_LENGTH_BYTES) throw new HeaderError('header length is missing')
  const json = start + HEADERS_LENGTH_BYTES
  const body = bodyStartOf(source, start)
  if (body > end) throw new HeaderError(`header length ${body - json} > ${end - json}`)
  if (body === end) throw new HeaderError('invalid message body size 0')
  if (body === json) return 0
  const delayMs = checkHeadersForDelay(source, json, body)
  if (!isFamily(source, start)) return delayMs
  if (delayMs > 0) throw new HeaderError('a job with children takes no ##defer')
  return longestDelayOf(parseFamily(source.toString('utf8', body, end)))
}

/** Checks that nsqd can add the id of a numbered batch to valid headers. @throws {HeaderError} */
export function checkNumbered(source: Buffer, start: number): void {
  const json = start + HEADERS_LENGTH_BYTES
  const body = bodyStartOf(source, start)
  const maxBytes = MAX_HEADERS_BYTES - NUMBERED_HEADER_BYTES
  if (body - json > maxBytes) throw new HeaderError(`headers too big ${body - json} > ${maxBytes}`)
  if (body === json || source.readUInt16BE(json) !== FIRST_MEMBER)
    throw new HeaderError('headers of a numbered message must begin with {"')
  if (id.find(source, json, body)) throw new HeaderError('a numbered message may not have ##id')
  // The ids of a batch stand for consecutive messages, and a family becomes several.
  if (isFamily(source, start)) throw new HeaderError('a numbered message may not have children')
}

/** @throws {HeaderError} */
export function checkDelay(delayMs: number, limitMs: number): void {
  if (delayMs <= limitMs) return
  throw new HeaderError(`header ##defer ${delayMs} out of range 0-${Math.floor(limitMs)}`)
}

function bodyStartOf(source: Buffer, start: number): number {
  return start + HEADERS_LENGTH_BYTES + ((source[start]! << 8) | source[start + 1]!)
}

/**
 * Publishes a message that has been validated.
 *
 * @param delayMs if it is undefined, the `##defer` header is read.
 * @param isContinued as in `Intake.publish`, whose result is returned.
 * @throws {PublishFailure}
 */
export function publishExtMessage(
  topic: Publisher,
  source: Buffer,
  start: number,
  end: number,
  delayMs: number | undefined,
  isContinued = false,
): number {
  const json = start + HEADERS_LENGTH_BYTES
  const body = bodyStartOf(source, start)
  // Stored as a plain message, so that the topic keeps the format without headers.
  if (body - json <= EMPTY_BYTES)
    return topic.intake.publish(source, body, end, delayMs ?? 0, isContinued)
  const dueMs = delayMs ?? delayOf(source, start)
  return topic.intake.publishWithHeaders(source, start, end, dueMs, isContinued)
}

/** Whether it has a header that needs `track_ids`. */
export function isJob(source: Buffer, start: number): boolean {
  return directiveIn(source, start + HEADERS_LENGTH_BYTES, bodyStartOf(source, start)) !== undefined
}

export function hasKey(source: Buffer, start: number): boolean {
  const json = start + HEADERS_LENGTH_BYTES
  const body = bodyStartOf(source, start)
  return body > json && key.find(source, json, body)
}

/** The `##trace_id` header, with which a publisher requests a receipt. */
export function traceIdOf(source: Buffer, start: number): bigint | undefined {
  const json = start + HEADERS_LENGTH_BYTES
  const body = bodyStartOf(source, start)
  if (body === json || !traceId.find(source, json, body)) return undefined
  return BigInt(source.toString('latin1', traceId.start, traceId.end))
}
