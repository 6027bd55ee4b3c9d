// A job with its children, as it travels to the log that stores it. See docs/dev/children.md.
//
// The whole family is one message with the header `##with_children`, so it is deduplicated, forwarded
// and written to an outbox like any other. Its headers are the parent's, and its body is a `Family`.

import {
  checkHeaders,
  headerEntries,
  HeaderError,
  MAX_HEADERS,
  MAX_HEADERS_BYTES,
} from './headers.ts'

export const MAX_CHILDREN = 10_000
/** The state of a child that has ended, but whose result nsqd lacks. Only the call `children` shows it. */
export const LOST_CHILD = 'lost'
export const FAMILY_HEADER = '##with_children'
/** On a stored parent: the message id of its first child, a slash, and the number of its children. */
export const CHILDREN_HEADER = '##children'
/** On a parent: `true` if it runs even though some of its children have failed. */
export const ALLOW_FAILED_CHILDREN_HEADER = '##allow_failed_children'
/** On a stored child: the message id of its parent, a slash, and the number of that parent's children. */
export const CHILD_HEADER = '##child'
/** On a stored child: the publish id of its parent, or else that parent's message id. */
export const PARENT_HEADER = '##parent'

/** What nsqd adds to a child: its parent's key, and the two headers above. */
const ADDED = { headers: 3, bytes: 1_024 }
/** A child has no id of its own, and no say in its family. */
const RESERVED: ReadonlySet<string> = new Set([
  ...['id', 'once', 'reuse', 'replace', 'cancel', 'defer'].map((name) => `##${name}`),
  FAMILY_HEADER,
  ALLOW_FAILED_CHILDREN_HEADER,
  CHILDREN_HEADER,
  CHILD_HEADER,
  PARENT_HEADER,
])
const CHILD_FIELDS = ['body', 'body_base64', 'headers_json', 'delay_ms']
const FAMILY_FIELDS = ['body', 'body_base64', 'children']
const BASE64 = /^[\w+/-]*={0,2}$/

/** Exactly one of the two is given. */
interface Content {
  readonly body?: string | undefined
  readonly body_base64?: string | undefined
}

export interface ChildJob extends Content {
  /** The text of a JSON object, so that large integers keep their digits. */
  readonly headers_json?: string | undefined
  readonly delay_ms?: number | undefined
}

/** The parent's body, and its children. */
export interface Family extends Content {
  readonly children: readonly ChildJob[]
}

/** How far a parent's children have come. */
export interface ChildCounts {
  readonly total: number
  readonly ended: number
}

/** Parses and checks the body of a message with {@link FAMILY_HEADER}. @throws {HeaderError} */
export function parseFamily(text: string): Family {
  let family: unknown
  try {
    family = JSON.parse(text)
  } catch {
    // Refused below.
  }
  const problem = familyProblem(family)
  if (problem !== undefined) throw new HeaderError(problem)
  return family as Family
}

/** Returns what is wrong with a family, if anything. */
export function familyProblem(family: unknown): string | undefined {
  const own = contentProblem(family, FAMILY_FIELDS)
  if (own !== undefined) return `a job with children ${own}`
  const { children } = family as { children: unknown }
  if (!Array.isArray(children) || children.length > MAX_CHILDREN)
    return `children must be a list of up to ${MAX_CHILDREN} jobs`
  let checked: unknown
  for (const [at, child] of (children as ChildJob[]).entries()) {
    // Most children have the headers of the one before.
    const problem =
      contentProblem(child, CHILD_FIELDS) ??
      delayProblem(child.delay_ms) ??
      (child.headers_json === checked ? undefined : headersProblem(child.headers_json))
    if (problem !== undefined) return `child ${at} ${problem}`
    checked = child.headers_json
  }
  return undefined
}

function contentProblem(job: unknown, fields: readonly string[]): string | undefined {
  if (typeof job !== 'object' || job === null || Array.isArray(job)) return 'must be a JSON object'
  for (const field in job) if (!fields.includes(field)) return `takes only ${fields.join(', ')}`
  const { body, body_base64: base64 } = job as Record<string, unknown>
  const isText = typeof body === 'string' && body !== '' && base64 === undefined
  const isBytes = typeof base64 === 'string' && body === undefined && BASE64.test(base64)
  if (isText || (isBytes && Buffer.byteLength(base64, 'base64') > 0)) return undefined
  return 'needs either body or body_base64, which must not be empty'
}

function delayProblem(delayMs: unknown): string | undefined {
  if (delayMs === undefined || (Number.isSafeInteger(delayMs) && (delayMs as number) >= 0))
    return undefined
  return 'needs an integer of at least 0 as delay_ms'
}

function headersProblem(text: unknown): string | undefined {
  if (text === undefined) return undefined
  if (typeof text !== 'string') return 'needs a string as headers_json'
  const json = Buffer.from(text)
  try {
    const count = checkHeaders(json, 0, json.length)
    if (count > MAX_HEADERS - ADDED.headers || json.length > MAX_HEADERS_BYTES - ADDED.bytes)
      return 'has too many or too large headers'
  } catch (error) {
    if (!(error instanceof HeaderError)) throw error
    return `has invalid headers: ${error.message}`
  }
  const reserved = headerEntries(json, 0, json.length).find(([name]) => RESERVED.has(name))
  return reserved && `must not have the header ${reserved[0]}`
}

export function bodyOf({ body, body_base64: base64 }: Content): Buffer {
  return body === undefined ? Buffer.from(base64!, 'base64') : Buffer.from(body)
}

export function longestDelayOf({ children }: Family): number {
  return children.reduce((longest, { delay_ms: delayMs = 0 }) => Math.max(longest, delayMs), 0)
}

/** Reads the value of {@link CHILDREN_HEADER} or {@link CHILD_HEADER}, which any publisher may have set. */
export function parseFamilyLink(value: unknown): { id: string; count: number } | undefined {
  const match = typeof value === 'string' ? /^([\da-f]{16})\/(\d{1,5})$/.exec(value) : null
  if (match === null || Number(match[2]) > MAX_CHILDREN) return undefined
  return { id: match[1]!, count: Number(match[2]) }
}
