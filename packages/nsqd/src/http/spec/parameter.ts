// What a query parameter is: its schema for the documents, and its parser for the handlers.

import { boolean, integer, type Schema, text } from '@tsq/admin/fields'
import { HttpError, type HttpRequest } from '@tsq/daemon'
import {
  formatDuration,
  parseBoolean,
  parseCount,
  parseDuration,
  parseSize,
  type ValueKind,
} from '@tsq/protocol/values'

const MAX_VALUE_SHOWN = 40

export interface Parameter<Value = unknown> {
  readonly schema: Schema
  /** Absent for names, ids, keywords and free text. */
  readonly kind?: ValueKind
  /** @throws {HttpError} 400 */
  readonly parse: (given: string, name: string, request: HttpRequest) => Value
  /** Its value if the request lacks it. Without this, a required one is refused and an optional one is undefined. */
  readonly absent?: (name: string) => Value
  /** If other values are accepted too, as NSQ does. Those are logged. */
  readonly understood?: readonly string[]
  /** Another parameter does the same. This one stays in the OpenAPI document, for the clients generated from it. */
  readonly isDeprecated?: true
  /** Another parameter, without which this one has no effect. */
  readonly onlyWith?: string
}

export interface Defaulted<Value> extends Parameter<Value> {
  readonly absent: (name: string) => Value
}

export interface Declared {
  readonly required?: Readonly<Record<string, Parameter>>
  readonly optional?: Readonly<Record<string, Parameter>>
}

/** Parses one parameter of a request. @throws {HttpError} 400 */
export type Reader<Value> = (request: HttpRequest) => Value

type ValueOf<One> = One extends Parameter<infer Value> ? Value : never

export type Readers<Of> = (Of extends { readonly required: infer All }
  ? { readonly [Name in keyof All]: Reader<ValueOf<All[Name]>> }
  : unknown) &
  (Of extends { readonly optional: infer All }
    ? {
        readonly [Name in keyof All]: Reader<
          ValueOf<All[Name]> | (All[Name] extends Defaulted<unknown> ? never : undefined)
        >
      }
    : unknown)

/**
 * A reader for each parameter. Nothing is parsed in advance: a handler calls them in the order of NSQ's checks, and a
 * publish allocates no object for its arguments.
 */
export function readersOf<Of extends Declared>({ required = {}, optional = {} }: Of): Readers<Of> {
  const readers = Object.entries({ ...required, ...optional }).map(([name, parameter]) => {
    const isRequired = name in required
    const read: Reader<unknown> = (request) => {
      const given = request.query.get(name)
      if (given !== undefined) return parameter.parse(given, name, request)
      if (parameter.absent !== undefined) return parameter.absent(name)
      if (isRequired) throw missingArg(name)
      return undefined
    }
    return [name, read]
  })
  return Object.fromEntries(readers) as Readers<Of>
}

export function missingArg(name: string): HttpError {
  return new HttpError(400, `MISSING_ARG_${name.toUpperCase()}`)
}

export function invalidArg(name: string, expected: string): HttpError {
  return new HttpError(400, `INVALID_ARG_${name.toUpperCase()}`, {}, `${name} must be ${expected}`)
}

export function described<One extends Parameter>(parameter: One, description: string): One {
  return { ...parameter, schema: { ...parameter.schema, description } }
}

/** Refuses what `parse` returns undefined for. @param expected completes "name must be". */
export function checked<Value>(
  schema: Schema,
  parse: (given: string) => Value | undefined,
  expected: string | ((given: string) => string),
): Parameter<Value> {
  return {
    schema,
    parse: (given, name) => {
      const value = parse(given)
      if (value !== undefined) return value
      throw invalidArg(name, typeof expected === 'string' ? expected : expected(given))
    },
  }
}

export function anyText(description: string): Parameter<string> {
  return { schema: text(description).schema, parse: (given) => given }
}

/** An empty value is the same as none. */
export function textIfAny(description: string): Parameter<string | undefined> {
  return { schema: text(description).schema, parse: (given) => given || undefined }
}

export function matching(
  description: string,
  pattern: RegExp,
  expected: string,
): Parameter<string> {
  const schema = { ...text(description).schema, pattern: pattern.source }
  return checked(schema, (given) => (pattern.test(given) ? given : undefined), expected)
}

/** Unlike NSQ's booleans, a value that is not understood is refused. */
export function yesOrNo(description: string): Parameter<boolean> {
  return checked(boolean(description).schema, parseBoolean, 'true or false')
}

/** As {@link yesOrNo}, and false if absent. */
export function flag(description: string): Defaulted<boolean> {
  return { ...yesOrNo(description), absent: () => false }
}

/** Read as in NSQ: any value but `false` and `0` is true. */
export function goBoolean(schema: Schema, ifAbsent: boolean): Defaulted<boolean> {
  return {
    schema,
    parse: (given) => given !== 'false' && given !== '0',
    absent: () => ifAbsent,
    understood: ['true', 'false', '1', '0'],
  }
}

export interface Range {
  readonly default: number
  /** 1 unless given. */
  readonly minimum?: number
  readonly maximum: number
}

/** A number within a range. Only a read takes an empty value for the default. */
export function count(
  description: string,
  range: Range,
  kind: 'integer' | 'size' = 'integer',
): Defaulted<number> {
  const parse = kind === 'size' ? parseSize : parseCount
  const { minimum = 1, maximum } = range
  return {
    kind,
    schema: { ...integer(description).schema, minimum: 1, ...range },
    parse: (given, name, { method }) => {
      if (given === '' && method === 'GET') return range.default
      const value = parse(given) ?? -1
      if (value < minimum || value > maximum)
        throw invalidArg(name, `from ${minimum} to ${maximum}`)
      return value
    },
    absent: () => range.default,
  }
}

/** A positive number of bytes. */
export function byteCount(description: string): Parameter<number> {
  const schema = { ...integer(description).schema, minimum: 1 }
  return {
    kind: 'size',
    ...checked(schema, (given) => parseSize(given) || undefined, 'a positive integer'),
  }
}

/** A number without a unit is refused: SQS would read seconds, and `defer` milliseconds. */
export function duration(description: string, minMs = 0, maxMs = Infinity): Parameter<number> {
  // A worker sends the same value with each request.
  let last = { given: '0', ms: parseDuration('0') }
  return {
    kind: 'duration',
    schema: { ...text(description).schema, examples: ['1s'] },
    parse: (given, name) => {
      if (given !== last.given) last = { given, ms: parseDuration(given) }
      const { ms } = last
      if (ms !== undefined && ms >= minMs && ms <= maxMs) return Math.ceil(ms)
      const shown = given.slice(0, MAX_VALUE_SHOWN)
      if (ms !== undefined) {
        const [word, limitMs] = ms < minMs ? ['least', minMs] : ['most', maxMs]
        throw invalidArg(name, `at ${word} ${formatDuration(limitMs)}, not ${shown}`)
      }
      if (/^\d+(\.\d+)?$/.test(given))
        throw invalidArg(name, `a duration with a unit, such as ${shown}s or ${shown}ms`)
      throw invalidArg(name, `a duration such as 500ms, 20s or 1m30s, not "${shown}"`)
    },
  }
}
