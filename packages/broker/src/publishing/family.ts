// Turns the one message in which a job travels with its children into the messages that are stored.
// See docs/dev/children.md#adding.

import {
  bodyOf,
  CHILD_HEADER,
  CHILDREN_HEADER,
  FAMILY_HEADER,
  headerEntries,
  HeaderError,
  HeaderFinder,
  HEADERS_LENGTH_BYTES,
  MAX_HEADERS,
  PARENT_HEADER,
  parseFamily,
  withHeaders,
} from '@tsq/protocol'

import { CHILDREN_HASH_HEADER, hashOfChildren } from '../dedupe/content.ts'
import { PublishFailure } from '../log/outcomes.ts'
import { dueMsOfParent } from '../log/parents.ts'
import { dueMsOf } from './due-time.ts'

const FAMILY = new HeaderFinder(FAMILY_HEADER, { isRare: true })

export interface FamilyMember {
  /** length(uint16) JSON body */
  readonly message: Buffer
  readonly dueMs: number
}

/** Hot: whether the message at `start`, length(uint16) JSON body, is a job with children. */
export function isFamily(source: Buffer, start: number): boolean {
  const json = start + HEADERS_LENGTH_BYTES
  const body = json + source.readUInt16BE(start)
  return body > json && FAMILY.find(source, json, body)
}

/**
 * The children in their order, followed by their parent.
 *
 * @param minDelayMs the least delay of a child.
 * @param idAt returns the message id that the member with this index will get.
 * @throws {PublishFailure} if the message is invalid.
 */
export function membersOf(
  source: Buffer,
  start: number,
  end: number,
  nowMs: number,
  minDelayMs: number,
  idAt: (index: number) => string,
): FamilyMember[] {
  const json = start + HEADERS_LENGTH_BYTES
  const body = json + source.readUInt16BE(start)
  const family = readFamily(source.toString('utf8', body, end))
  const count = family.children.length
  const own = new Map(headerEntries(source, json, body))
  const parentId = idAt(count)
  const inherited: [string, string][] = [
    [PARENT_HEADER, own.get('##id') ?? `"${parentId}"`],
    [CHILD_HEADER, `"${parentId}/${count}"`],
  ]
  if (own.has('##key')) inherited.push(['##key', own.get('##key')!])
  let last: { readonly given: string; readonly headers: Buffer } | undefined
  const members = family.children.map((child): FamilyMember => {
    const given = child.headers_json ?? '{}'
    const delayMs = Math.max(child.delay_ms ?? 0, minDelayMs)
    if (last?.given !== given) {
      const bytes = Buffer.from(given)
      const headers = jsonOf(new Map([...inherited, ...headerEntries(bytes, 0, bytes.length)]))
      last = { given, headers }
    }
    const message = withHeaders(last.headers, bodyOf(child))
    return { message, dueMs: delayMs > 0 ? dueMsOf(message, 0, nowMs, delayMs) : 0 }
  })
  own.delete(FAMILY_HEADER)
  own.set(CHILDREN_HEADER, `"${idAt(0)}/${count}"`)
  own.delete(CHILDREN_HASH_HEADER)
  if (own.size < MAX_HEADERS) own.set(CHILDREN_HASH_HEADER, `"${hashOfChildren(family)}"`)
  members.push({ message: withHeaders(jsonOf(own), bodyOf(family)), dueMs: dueMsOfParent(count) })
  return members
}

function readFamily(text: string): ReturnType<typeof parseFamily> {
  try {
    return parseFamily(text)
  } catch (error) {
    throw error instanceof HeaderError ? new PublishFailure('other', error.message) : error
  }
}

/** @param headers each value is JSON text. */
function jsonOf(headers: ReadonlyMap<string, string>): Buffer {
  return Buffer.from(`{${Array.from(headers, ([name, json]) => `"${name}":${json}`).join(',')}}`)
}
