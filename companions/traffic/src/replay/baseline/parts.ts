// Lists what a response consists of, apart from its values: its type of body, the fields of its
// JSON, or the kinds of element in its page.

import { isJsonObject, isLosslessNumber } from '@tsq/daemon/json'

import type { Message } from '../../fields/editor.ts'
import { isDistinctive } from '../../fields/names.ts'
import { pathText, type Step } from '../../fields/paths.ts'
import { MASK } from '../../fields/redaction.ts'
import { decodedBody, textOf } from '../../http/content.ts'
import { headerOf } from '../../http/exchange.ts'
import { documentsIn, formatOf } from '../compare/documents.ts'
import { elementsOf } from '../compare/html-differences.ts'
import type { Element } from '../compare/selectors.ts'

const MAX_DEPTH = 32
const MAX_PARTS = 2_000
/** A value such as `done`, which names a state. */
const WORD = /^[a-z][a-z _-]{1,23}$/i
const STATUS_NAME = /^(?:status|code|status_?code)$/i

export interface Part {
  /** Where it first occurs, for `--ignore`. A part with neither is the whole body. */
  readonly path?: readonly Step[]
  readonly element?: Element
  /** The name of the part that contains it. */
  readonly within?: string | undefined
  /** Set if it is a field outside any list, whose value is a word or a boolean. */
  readonly word?: string | undefined
  /** Whether the recording hides its value, which may have been null. */
  readonly isMasked?: boolean
}

export interface Parts {
  /** By their place, as a report names it. A field that is null or empty is no part. */
  readonly byName: Map<string, Part>
  /** The HTTP statuses inside its JSON, as in the response to a batch, by their exact path. */
  readonly statuses: Map<string, { readonly path: readonly Step[]; readonly status: number }>
}

/** Returns undefined if the body cannot be read. @param readsPages whether HTML has parts */
export function partsOf(message: Message, readsPages: boolean): Parts | undefined {
  const body = decodedBody(message)
  if (body === undefined) return undefined
  const parts: Parts = { byName: new Map(), statuses: new Map() }
  if (body.length === 0) return parts
  const type = (headerOf(message.headers, 'content-type') ?? '').split(';', 1)[0]!.trim()
  const within = `body (${type.toLowerCase() || 'no type'})`
  parts.byName.set(within, { isMasked: body.length === MASK.length && body.toString() === MASK })
  const format = formatOf(body, type)
  if (format !== undefined)
    for (const document of documentsIn(body, format) ?? []) addValue(parts, document, [], within)
  else if (readsPages && /html/i.test(type)) {
    try {
      for (const element of elementsOf(textOf(body) ?? '')) addElement(parts, element, within)
    } catch (error) {
      if (error instanceof RangeError) return undefined
      throw error
    }
  }
  return parts.byName.size > MAX_PARTS ? undefined : parts
}

function addValue(parts: Parts, value: unknown, path: readonly Step[], within: string): void {
  const fields: [Step, unknown][] | undefined = Array.isArray(value)
    ? [...value.entries()]
    : isJsonObject(value)
      ? Object.entries(value)
      : undefined
  if (value === null || value === '' || fields?.length === 0 || path.length > MAX_DEPTH) return
  const name = pathText(path.map(generalized), false)
  const isInList = path.some((step) => generalized(step) !== step || typeof step === 'number')
  const isWord = typeof value === 'boolean' || (typeof value === 'string' && WORD.test(value))
  const word = isWord && !isInList ? String(value) : undefined
  if (parts.byName.get(name)?.isMasked !== false)
    parts.byName.set(name, { path, within, word, isMasked: value === MASK })
  const isNumber = typeof value === 'number' || isLosslessNumber(value)
  if (isNumber && STATUS_NAME.test(String(path.at(-1))))
    parts.statuses.set(pathText(path, true), { path, status: Number(String(value)) })
  for (const [step, field] of fields ?? []) addValue(parts, field, [...path, step], name)
}

/** A key such as an id or a date is data, like the index of a list. */
function generalized(step: Step): Step {
  return typeof step === 'string' && (/\d/.test(step) || isDistinctive(step)) ? 0 : step
}

/** Ids are left out, and classes with digits, because servers generate those. */
function addElement(parts: Parts, element: Element, within: string): void {
  const [first = ''] = element.attributes['class']?.match(/\S+/) ?? []
  const name = `html ${element.name}${/^[a-z_-]+$/i.test(first) ? `.${first}` : ''}`
  if (!parts.byName.has(name)) parts.byName.set(name, { element, within })
}
