// Hot: what makes two messages with one id the same work. See docs/dev/jobs.md#an-id-and-its-content.

import {
  bodyOf,
  CHILDREN_HEADER,
  DUE_HEADER,
  DUE_IN_HEADER,
  extensionBytesAt,
  type Family,
  FAMILY_HEADER,
  frameBytesAt,
  HeaderFinder,
  HEADERS_AT,
  isOtherDueTime,
  MESSAGE_BODY_OFFSET,
  parseFamily,
} from '@tsq/protocol'

import { mixHash, valueHashOf } from '../json/value-hash.ts'
import { diskFailure } from '../log/outcomes.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import { findOne } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'

/** On a stored parent: the hash of its children, which may leave the log before it does. */
export const CHILDREN_HASH_HEADER = '##children_hash'
/** Stands for a content that is not known. No content has this hash. */
export const UNKNOWN_CONTENT = 0

const QUOTE = 0x22
const NAME = new HeaderFinder('name', { isRare: true })
const KEY = new HeaderFinder('##key', { isRare: true })
const FAMILY = new HeaderFinder(FAMILY_HEADER, { isRare: true })
const CHILDREN = new HeaderFinder(CHILDREN_HEADER, { isRare: true })
const DUE = new HeaderFinder(DUE_HEADER)
const DUE_IN = new HeaderFinder(DUE_IN_HEADER, { isRare: true })
const CHILDREN_HASH = new HeaderFinder(CHILDREN_HASH_HEADER)

/**
 * The hash of a message's body, name, key and children. It is the same for a job with children as it
 * is published, and for its stored parent. The headers span `headers`…`body`, and have been validated.
 */
export function contentOf(source: Buffer, headers: number, body: number, end: number): number {
  let bodyHash: number
  let childrenHash = 0
  if (headers < body && FAMILY.find(source, headers, body)) {
    const family = readFamily(source.toString('utf8', body, end))
    if (family === undefined) return UNKNOWN_CONTENT
    const bytes = bodyOf(family)
    bodyHash = valueHashOf(bytes, 0, bytes.length)
    childrenHash = hashOfChildren(family)
  } else {
    bodyHash = valueHashOf(source, body, end)
    if (headers < body && CHILDREN.find(source, headers, body)) {
      if (!CHILDREN_HASH.find(source, headers, body)) return UNKNOWN_CONTENT
      childrenHash = Number(source.toString('latin1', CHILDREN_HASH.start, CHILDREN_HASH.end))
    }
  }
  return mixHash(withLabels(bodyHash, source, headers, body), childrenHash) || 1
}

/** The value of {@link CHILDREN_HASH_HEADER}. The order of the children matters. */
export function hashOfChildren({ children }: Family): number {
  let hash = mixHash(0, children.length)
  for (const child of children) {
    const body = bodyOf(child)
    const headers = Buffer.from(child.headers_json ?? '')
    hash = mixHash(hash, withLabels(valueHashOf(body, 0, body.length), headers, 0, headers.length))
  }
  return hash >>> 0
}

/**
 * Reads the content of a stored message. It is unknown if the log no longer has the message.
 *
 * @throws {PublishFailure} if the log cannot be read.
 */
export function storedContentOf(log: TopicLog, sequence: number): number {
  const found = readStored(log, sequence)
  if (found === undefined) return UNKNOWN_CONTENT
  const { bytes, start, hasHeaders } = found
  const at = start + MESSAGE_BODY_OFFSET
  const body = hasHeaders ? at + extensionBytesAt(bytes, at) : at
  return contentOf(
    bytes,
    hasHeaders ? at + HEADERS_AT : at,
    body,
    start + frameBytesAt(bytes, start),
  )
}

/**
 * Whether a message and a stored one both state a due time, and mean different ones.
 *
 * @throws {PublishFailure} if the log cannot be read.
 */
export function hasOtherDueTime(
  source: Buffer,
  headers: number,
  body: number,
  log: TopicLog,
  sequence: number,
): boolean {
  const dueInMs = numberIn(DUE_IN, source, headers, body)
  if (Number.isNaN(dueInMs)) return false
  const dueMs = numberIn(DUE, source, headers, body)
  const found = readStored(log, sequence)
  if (found?.hasHeaders !== true) return false
  const at = found.start + MESSAGE_BODY_OFFSET
  const end = at + extensionBytesAt(found.bytes, at)
  return isOtherDueTime(
    dueMs,
    dueInMs,
    numberIn(DUE, found.bytes, at + HEADERS_AT, end),
    numberIn(DUE_IN, found.bytes, at + HEADERS_AT, end),
  )
}

function numberIn(header: HeaderFinder, source: Buffer, headers: number, body: number): number {
  if (headers === body || !header.find(source, headers, body)) return NaN
  return Number(source.toString('latin1', header.start, header.end))
}

function readStored(log: TopicLog, sequence: number): FoundFrame | undefined {
  if (sequence < log.firstSequence || !log.exists(sequence)) return undefined
  const found = findOne(log, sequence)
  if (found.kind !== 'gap') return found
  if (found.error !== undefined) throw diskFailure(found.error)
  return undefined
}

function withLabels(hash: number, source: Buffer, headers: number, body: number): number {
  const named = mixHash(mixHash(0, hash), headerHashOf(NAME, source, headers, body))
  return mixHash(named, headerHashOf(KEY, source, headers, body))
}

function headerHashOf(header: HeaderFinder, source: Buffer, headers: number, body: number): number {
  if (headers === body || !header.find(source, headers, body)) return 0
  const quote = source[header.start - 1] === QUOTE ? 1 : 0
  return valueHashOf(source, header.start - quote, header.end + quote)
}

/** Undefined for an ordinary message with the header, which a release without children may have stored. */
function readFamily(text: string): Family | undefined {
  try {
    return parseFamily(text)
  } catch {
    return undefined
  }
}
