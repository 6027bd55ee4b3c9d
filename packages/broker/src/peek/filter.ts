// Selects dead letters by id, failure reason or a value in the body.

import {
  extensionBytesAt,
  frameBytesAt,
  HeaderFinder,
  HEADERS_AT,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_BYTES,
} from '@tsq/protocol'
import { pointerMeantBy } from '@tsq/protocol/values'

import { type Failure, FAILURES } from '../channel/responses/failures.ts'
import { Matcher } from '../channel/filter/matcher.ts'
import { JsonValue } from '../json/json-value.ts'
import type { FoundFrame } from '../log/reading/found-frame.ts'
import {
  type Filter,
  filterOrProblem,
  type FilterValue,
  formatFilter,
} from '../settings/values/filter.ts'
import { isPointer, pointerHint } from '../settings/values/kinds.ts'
import { asFoundBy, ValueFinder } from '../json/value-finder.ts'

const POINTER = 'json:'
const DEAD_ID = new HeaderFinder('##dead_id')
const NAME = new HeaderFinder('name')
const ID_HEADER = new ValueFinder('id', '##id')
const VALUE = new JsonValue()
const STARTS_LIKE_NUMBER = /^[-\d]/
const JSON_STRING = /^"(?:[^"\\]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*"$/

/** The syntax of `where=`, for error messages. */
export const WHERE = 'json:/path=value'

/** The conditions that a message must meet. */
export type Where = Filter

/**
 * Accepts the form {@link WHERE}, or a channel's filter without any `=`; undefined for other text. In
 * the first form, all that follows the `=` is one value, even if it has commas or an asterisk.
 */
export function parseWhere(text: string): Where | undefined {
  const equals = text.indexOf('=')
  if (equals === -1) {
    const filter = filterOrProblem(text)
    return typeof filter === 'string' ? undefined : filter
  }
  const field = text.slice(0, equals)
  if (!isPointer(field)) return undefined
  const value = text.slice(equals + 1)
  const values: FilterValue[] = [{ text: value, kind: 'any' }]
  if (JSON_STRING.test(value)) values.push({ text: unquoted(value), kind: 'string' })
  return [{ field, isNegated: false, values }]
}

/** Unlike JSON, it allows control characters such as tabs. */
function unquoted(text: string): string {
  return JSON.parse(text.replace(/\p{Cc}/gu, (one) => JSON.stringify(one).slice(1, -1))) as string
}

/** Describes the expected syntax for text that {@link parseWhere} rejects, including any limit that it exceeds. */
export function expectedWhere(text: string): string {
  const isLikeFilter = / in\b/i.test(text) || (/[\s<>]/.test(text) && !text.includes('='))
  const problem = isLikeFilter ? filterOrProblem(text) : undefined
  if (typeof problem === 'string') return `${WHERE} or a filter: ${problem}`
  // A header, or the name of a job, with `=`.
  const filter = /^(?:name\b|header:)/i.test(text) ? filterOrProblem(text) : ''
  if (typeof filter !== 'string') return `${WHERE} or a filter without "=": ${formatFilter(filter)}`
  const field = text.split('=', 1)[0]!
  const meant = /^[\w.]+=/.test(text) ? pointerMeantBy(field) : undefined
  const example = meant === undefined ? 'json:/customer/id=c7' : `${meant}=…`
  return `${WHERE}${pointerHint(field) || `, such as ${example}`}`
}

/** Returns undefined for an unknown failure reason. */
export function parseFailure(text: string): Failure | undefined {
  return FAILURES.find((known) => known === text)
}

/** Undefined criteria match everything. */
export interface DeadLetterSelector {
  /** Ids of dead letters or of their original messages. */
  readonly ids?: ReadonlySet<string> | undefined
  /** Ids that publishers gave. A dead letter needs only one of these or of `ids`. */
  readonly publishIds?: readonly string[] | undefined
  /** The `dedupe_by` of their topic, which may say that those ids are in the body. */
  readonly dedupeBy?: string | undefined
  readonly where?: Where | undefined
  /** The header `name`, which is a job's name. */
  readonly name?: string | undefined
  readonly why?: Failure | undefined
  /** The `last` of the previous removal with the same criteria. The search continues there. */
  readonly after?: string | undefined
}

export class DeadLetterFilter {
  readonly #choice: DeadLetterSelector
  readonly #where: Matcher
  readonly #publishId: ValueFinder
  readonly #publishIds: ReadonlySet<string>
  readonly #name: string | undefined
  readonly #why = new HeaderFinder('##dead_why')

  constructor(choice: DeadLetterSelector) {
    this.#choice = choice
    const { where, name, publishIds = [], dedupeBy = '' } = choice
    if (name !== undefined) this.#name = canonical(Buffer.from(JSON.stringify(name)))
    this.#publishId = new ValueFinder(dedupeBy === 'body' ? 'id' : dedupeBy, '##id')
    this.#publishIds = new Set(publishIds.flatMap(idFormsOf).map((id) => id.toString('latin1')))
    this.#where = new Matcher(where ?? [])
  }

  /** Whether it matches every dead letter. */
  get matchesAll(): boolean {
    const { ids, publishIds, where, name, why } = this.#choice
    return (ids ?? publishIds ?? where ?? name ?? why) === undefined
  }

  matches({ bytes: frames, start, hasHeaders }: FoundFrame): boolean {
    const { ids, publishIds, why } = this.#choice
    const at = start + MESSAGE_BODY_OFFSET
    const body = hasHeaders ? at + extensionBytesAt(frames, at) : at
    const end = start + frameBytesAt(frames, start)
    const isNamed =
      (ids ?? publishIds) === undefined ||
      (ids !== undefined && this.#hasId(ids, frames, start, hasHeaders)) ||
      this.#hasPublishId(frames, hasHeaders ? at + HEADERS_AT : at, body, end)
    if (!isNamed) return false
    if (why !== undefined && headerOf(this.#why, frames, start, hasHeaders) !== why) return false
    if (this.#name !== undefined && nameOf(frames, start, hasHeaders) !== this.#name) return false
    return this.#where.matches(frames, start, hasHeaders)
  }

  /** A copy of the id that the publisher gave a dead letter's message, in canonical form. */
  publishIdOf({ bytes, start, hasHeaders }: FoundFrame): Buffer | undefined {
    const at = start + MESSAGE_BODY_OFFSET
    const body = hasHeaders ? at + extensionBytesAt(bytes, at) : at
    const end = start + frameBytesAt(bytes, start)
    return this.#publishId.find(bytes, hasHeaders ? at + HEADERS_AT : at, body, end)
      ? Buffer.from(textOf(this.#publishId.value), 'latin1')
      : undefined
  }

  #hasPublishId(frames: Buffer, headers: number, body: number, end: number): boolean {
    if (this.#publishIds.size === 0) return false
    // A handler and its log know a fallback id, even where the id in the body outranks that.
    return [this.#publishId, ID_HEADER].some(
      (id) => id.find(frames, headers, body, end) && this.#publishIds.has(textOf(id.value)),
    )
  }

  #hasId(ids: ReadonlySet<string>, frames: Buffer, start: number, hasHeaders: boolean): boolean {
    const body = start + MESSAGE_BODY_OFFSET
    if (ids.has(frames.toString('latin1', body - MESSAGE_ID_BYTES, body))) return true
    const deadId = deadIdOf(frames, start, hasHeaders)
    return deadId !== undefined && ids.has(deadId)
  }
}

/** The id of a dead letter's message. */
export function deadIdOf(frames: Buffer, start: number, hasHeaders: boolean): string | undefined {
  return headerOf(DEAD_ID, frames, start, hasHeaders)?.slice(0, MESSAGE_ID_BYTES)
}

/** The header `name` in canonical form, since publishers escape text in different ways. */
function nameOf(frames: Buffer, start: number, hasHeaders: boolean): string | undefined {
  const text = headerOf(NAME, frames, start, hasHeaders)
  return text === undefined ? undefined : canonical(Buffer.from(`"${text}"`, 'latin1'))
}

function canonical(json: Buffer): string {
  VALUE.read(json, 0, json.length)
  return textOf(VALUE)
}

function textOf({ bytes, start, end }: JsonValue): string {
  const buffer = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return buffer.toString('latin1', start, end)
}

/** The canonical forms that a publisher's id may have. In the body it may be a number. */
export function idFormsOf(publishId: string): Buffer[] {
  // UTF-8 has no lone surrogates, but the canonical form of a JSON string does.
  const text = publishId.isWellFormed()
    ? Buffer.from(`"${publishId}"`)
    : Buffer.from(canonical(Buffer.from(JSON.stringify(publishId))), 'latin1')
  if (!STARTS_LIKE_NUMBER.test(publishId)) return [text]
  const number = asFoundBy(POINTER, text)
  return number.equals(text) ? [text] : [text, number]
}

function headerOf(
  finder: HeaderFinder,
  frames: Buffer,
  start: number,
  hasHeaders: boolean,
): string | undefined {
  if (!hasHeaders || !finder.findInFrame(frames, start)) return undefined
  return frames.toString('latin1', finder.start, finder.end)
}
