// The syntax of a filter.
//
// filter    => condition ("and" condition)*
// condition => field ("in" | "not in" | "=" | "!=") value ("," value)*
// field     => "json:" pointer | "header:" name | "name"
// value     => (word | quoted) "*"? | "*"
//
// A pointer may be quoted, and a list of values may stand in brackets.

import { filterWarnings, typographyHint } from '@tsq/protocol/values'

import {
  endAdvice,
  fieldAdvice,
  operatorAdvice,
  valueAdvice,
  wildcardAdvice,
} from './filter-advice.ts'
import { isOff, pointerHint, type RawValue, type Setting } from './kinds.ts'

export interface FilterValue {
  readonly text: string
  /** `any` also matches the number, `true`, `false` or `null` that the text spells. */
  readonly kind: 'any' | 'string' | 'prefix'
}

export interface Condition {
  /** `json:` followed by a pointer, or `header:` followed by a name. */
  readonly field: string
  readonly isNegated: boolean
  readonly values: readonly FilterValue[]
}

/** A message must meet every condition, so an empty filter matches all messages. */
export type Filter = readonly Condition[]

export const JSON_FIELD = 'json:'
export const HEADER_FIELD = 'header:'
/** A JSON number, `true`, `false` or `null`. */
export const JSON_LITERAL = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)$/

const JOB_NAME = `${HEADER_FIELD}name`
const MAX_CONDITIONS = 8
/** Commands and the web UI truncate longer values. */
const MAX_LENGTH = 1_000
/** Longer text is not parsed. Spaces do not count, and it leaves room for escapes, so no valid filter reaches it. */
const MAX_TEXT_LENGTH = 16 * MAX_LENGTH

/** It excludes the wildcards and operators of other languages, which would silently match nothing. */
const WORD = /^[\p{L}\p{M}\p{N}_.:/@+~-]+/u
const PLAIN_POINTER = /^[^\s\p{C}=!"'<>]+/u
const QUOTED = /^(?:"[^"\\]*(?:\\.[^"\\]*)*"|'[^']*')/

export class FilterSyntaxError extends Error {
  override readonly name = 'FilterSyntaxError'
}

/** @throws {FilterSyntaxError} with the position of the mistake. */
export function parseFilter(text: string): Filter {
  if (text.replace(/\s+/g, '').length > MAX_TEXT_LENGTH) throw tooLong(text)
  const conditions = new Parser(text).filter()
  const canonical = formatFilter(conditions)
  if (canonical.length > MAX_LENGTH) throw tooLong(canonical)
  return conditions
}

function tooLong({ length }: string): FilterSyntaxError {
  return new FilterSyntaxError(`it has ${length} characters, and the limit is ${MAX_LENGTH}`)
}

/** Like {@link parseFilter}, but returns the message of the error. */
export function filterOrProblem(text: string): Filter | string {
  try {
    return parseFilter(text)
  } catch (error) {
    if (error instanceof FilterSyntaxError) return error.message
    throw error
  }
}

/** The filter that a validated value of the setting stands for. */
export function filterOf(value: RawValue | undefined): Filter {
  return typeof value === 'string' && value !== 'off' ? parseFilter(value) : []
}

class Parser {
  readonly #text: string
  #at = 0

  constructor(text: string) {
    this.#text = text
  }

  filter(): Filter {
    const conditions: Condition[] = []
    do {
      this.#take(/^\s+/)
      const start = this.#at
      if (conditions.length === MAX_CONDITIONS)
        this.#fail(`a filter has at most ${MAX_CONDITIONS} conditions`)
      const next = this.#condition()
      if (!next.isNegated && conditions.some((one) => one.field === next.field && !one.isNegated))
        this.#fail('a message must meet all conditions, so list the values of a field once', start)
      conditions.push(next)
    } while (this.#token(/^(?:and\b|&&)/i))
    if (this.#rest === '') return conditions
    if (/^(?:or\b|\|)/i.test(this.#rest))
      this.#fail('there is no "or"; list the values of a field with commas')
    return this.#fail(`expected ",", "and" or the end${endAdvice(this.#rest)}`)
  }

  #condition(): Condition {
    const field = this.#field()
    const isNegated = this.#token(/^(?:not\s+in\b|!==?)/i)
    if (!isNegated && !this.#token(/^(?:in\b|={1,3}(?!~))/i))
      this.#fail(`expected "in" or "not in"${operatorAdvice(this.#rest)}`)
    const hasBracket = this.#token(/^[([]/)
    const values = [this.#value()]
    while (this.#token(/^,/)) values.push(this.#value())
    if (hasBracket && !this.#token(/^[)\]]/))
      this.#fail(`expected "," or a closing bracket${this.#rest && endAdvice(this.#rest)}`)
    return { field, isNegated, values }
  }

  #field(): string {
    const start = this.#at
    if (this.#take(/^name\b/i) !== undefined) return JOB_NAME
    if (this.#take(/^header:/i) !== undefined)
      return HEADER_FIELD + (this.#take(/^[\w#-]+/) ?? this.#fail('expected the name of a header'))
    if (this.#take(/^json:/i) === undefined)
      this.#fail(`expected json:/path, header:<name> or name${fieldAdvice(this.#rest)}`)
    const field = JSON_FIELD + (this.#quoted() ?? this.#take(PLAIN_POINTER) ?? '')
    const hint = pointerHint(field)
    return hint === '' ? field : this.#fail(`invalid pointer${hint}`, start)
  }

  #value(): FilterValue {
    this.#take(/^\s+/)
    const start = this.#at
    const quoted = this.#quoted()
    // As a literal it would silently match nothing, and as a wildcard it would break the rule of quotes.
    if (this.#text.slice(start, this.#at - 1).endsWith('*'))
      this.#fail('put the * of a prefix after the quotes, or write \\u002a for an asterisk', start)
    const text = quoted ?? this.#take(WORD)
    const isPrefix = this.#take(/^\*/) !== undefined
    if (/^[*#>%?]/.test(this.#rest) || (isPrefix && WORD.test(this.#rest)))
      this.#fail(
        `the only wildcard is a * at the end of a value${wildcardAdvice(this.#text.slice(start))}`,
        start,
      )
    if (isPrefix) return { text: text ?? '', kind: 'prefix' }
    if (text === undefined) this.#fail(`expected a value${valueAdvice(this.#rest)}`)
    return { text, kind: quoted !== undefined && JSON_LITERAL.test(text) ? 'string' : 'any' }
  }

  #quoted(): string | undefined {
    if (!/^["']/.test(this.#rest)) return undefined
    const start = this.#at
    const quoted = this.#take(QUOTED) ?? this.#fail('the quote is not closed')
    if (quoted.startsWith("'")) return quoted.slice(1, -1)
    try {
      return JSON.parse(quoted) as string
    } catch {
      return this.#fail('double quotes must enclose a valid JSON string', start)
    }
  }

  get #rest(): string {
    return this.#text.slice(this.#at)
  }

  /** Skips spaces, and then the pattern if it follows. */
  #token(pattern: RegExp): boolean {
    this.#take(/^\s+/)
    return this.#take(pattern) !== undefined
  }

  #take(pattern: RegExp): string | undefined {
    const match = pattern.exec(this.#rest)?.[0]
    this.#at += match?.length ?? 0
    return match
  }

  #fail(problem: string, at = this.#at): never {
    const near = this.#text.slice(at, at + 16)
    const position = Array.from(this.#text.slice(0, at)).length + 1
    const found = near === '' ? 'the end' : JSON.stringify(near)
    throw new FilterSyntaxError(
      `at position ${position} (${found}): ${problem}${typographyHint(near)}`,
    )
  }
}

/** The canonical form. */
export function formatFilter(conditions: Filter): string {
  const parts = conditions.map(
    ({ field, isNegated, values }) =>
      `${formatField(field)} ${isNegated ? 'not in' : 'in'} ${values.map(formatValue).join(',')}`,
  )
  return parts.join(' and ') || 'off'
}

export function formatField(field: string): string {
  if (field === JOB_NAME) return 'name'
  if (PLAIN_POINTER.exec(field)?.[0] === field) return field
  return JSON_FIELD + JSON.stringify(field.slice(JSON_FIELD.length))
}

function formatValue({ text, kind }: FilterValue): string {
  const isWord = kind !== 'string' && WORD.exec(text)?.[0] === text
  const written = isWord ? text : JSON.stringify(text).replace(/\*"$/, '\\u002a"')
  if (kind !== 'prefix') return written
  return text === '' ? '*' : `${written}*`
}

/** True if `wider` is certain to match every message that `narrower` matches. It compares single conditions. */
export function coversFilter(wider: Filter, narrower: Filter): boolean {
  return wider.every((outer) =>
    narrower.some(
      (inner) =>
        inner.field === outer.field &&
        inner.isNegated === outer.isNegated &&
        (outer.isNegated ? listsAll(inner, outer) : listsAll(outer, inner)),
    ),
  )
}

/** A filter that matches every message that either of two matches. It may match more. */
export function uniteFilters(a: Filter, b: Filter): Filter {
  if (coversFilter(a, b)) return a
  const united = a.flatMap((one) => {
    const other = b.find(
      ({ field, isNegated }) => field === one.field && isNegated === one.isNegated,
    )
    if (other === undefined) return []
    const values = one.isNegated
      ? one.values.filter((value) => lists(other, value))
      : [...one.values, ...other.values.filter((value) => !lists(one, value))]
    return values.length === 0 ? [] : { ...one, values }
  })
  return formatFilter(united).length <= MAX_LENGTH ? united : []
}

function lists({ values }: Condition, value: FilterValue): boolean {
  return values.some((one) => coversValue(one, value))
}

function listsAll(larger: Condition, smaller: Condition): boolean {
  return smaller.values.every((value) => lists(larger, value))
}

function coversValue(outer: FilterValue, inner: FilterValue): boolean {
  if (outer.kind !== 'prefix') return outer.text === inner.text && outer.kind === inner.kind
  if (inner.kind === 'any' && inner.text === 'null') return false
  // A number has many spellings, and a prefix matches only some of them.
  const mayBeNumber = inner.kind === 'any' && JSON_LITERAL.test(inner.text)
  return outer.text === '' || (inner.text.startsWith(outer.text) && !mayBeNumber)
}

export const filter: Setting<Filter> = {
  name: 'filter',
  default: [],
  allowed:
    'off, or conditions such as json:/type in order.paid,refund.* and header:env not in test',
  doc: 'which messages the channel gets, by fields of the body, headers or the name of a job. It cannot be set on a topic. A change also skips the waiting messages that do not match',
  read(raw) {
    if (isOff(raw)) return []
    const result = typeof raw === 'string' ? filterOrProblem(raw) : undefined
    return typeof result === 'string' ? undefined : result
  },
  write: formatFilter,
  caution: (_value, raw) => filterWarnings(String(raw)).join('. ') || undefined,
  problem(raw) {
    const result = filterOrProblem(raw)
    return typeof result === 'string' ? result : undefined
  },
}
