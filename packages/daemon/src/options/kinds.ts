// The kinds of options for a table. Each function makes one row.

import { parseBoolean, parseDuration, parseInteger, parseSize } from '@tsq/protocol'

import { formatGoDuration } from '../go/duration.ts'
import { goQuote, parseGoFloat, parseGoInteger } from '../go/scalars.ts'
import { describe, OptionValueError, showValue } from './option.ts'
import type { Option, OptionDescription } from './option.ts'

interface Ranged {
  /** Lowest allowed value. */
  readonly min?: number
  /** Highest allowed value. */
  readonly max?: number
}

const DURATION = 'a duration with a unit, such as 250ms, 30s or 7d'

/** A span of time. The value is in milliseconds, with a fraction for anything finer. */
export function duration(
  spec: OptionDescription<number> & Ranged & { readonly default: number },
): Option<number> {
  return {
    ...describe(spec, spec.default === 0 ? '' : formatGoDuration(spec.default)),
    kind: 'duration',
    default: spec.default,
    typeName: 'duration',
    ...plainFlag,
    parse: (value) => parseDuration(value) ?? expected(DURATION),
    fromConfig: (value) => {
      if (typeof value === 'bigint') return Number(value)
      if (typeof value !== 'string') return refuse(`write "60s", or an integer of milliseconds`)
      return parseDuration(value) ?? expected(DURATION)
    },
    append: last,
    problem: (value) =>
      typeof value === 'number' && Number.isFinite(value)
        ? (outOfRange(value, spec, formatGoDuration) ?? spec.check?.(value))
        : 'must be a number of milliseconds',
    format: formatGoDuration,
  }
}

/** A whole number. */
export function integer(
  spec: OptionDescription<number> & Ranged & { readonly default: number },
): Option<number> {
  return {
    ...describe(spec, spec.default === 0 ? '' : String(spec.default)),
    kind: 'integer',
    default: spec.default,
    typeName: 'int',
    ...plainFlag,
    parse: readInteger,
    fromConfig: (value) => {
      if (typeof value === 'string') return readInteger(value)
      if (typeof value !== 'bigint') return refuse('write an integer')
      return Number.isSafeInteger(Number(value)) ? Number(value) : refuse('value out of range')
    },
    append: last,
    problem: (value) =>
      typeof value === 'number' && Number.isSafeInteger(value)
        ? (outOfRange(value, spec, String) ?? spec.check?.(value))
        : 'must be an integer',
    format: String,
  }
}

/** A number of bytes: an integer, or a size such as `64MB`. */
export function size(
  spec: OptionDescription<number> & Ranged & { readonly default: number },
): Option<number> {
  const base = integer(spec)
  return {
    ...base,
    typeName: 'size',
    parse: readSize,
    fromConfig: (value) => (typeof value === 'string' ? readSize(value) : base.fromConfig(value)),
  }
}

/** A number that may have a fraction. */
export function float(
  spec: OptionDescription<number> & Ranged & { readonly default: number },
): Option<number> {
  return {
    ...describe(spec, spec.default === 0 ? '' : String(spec.default)),
    kind: 'float',
    default: spec.default,
    typeName: 'float',
    ...plainFlag,
    parse: readFloat,
    fromConfig: (value) => {
      if (typeof value === 'string') return readFloat(value)
      return isTomlNumber(value) ? Number(value) : refuse('write a number')
    },
    append: last,
    problem: (value) =>
      typeof value === 'number' && Number.isFinite(value)
        ? (outOfRange(value, spec, String) ?? spec.check?.(value))
        : 'must be a number',
    format: String,
  }
}

/** Any text. */
export function text(
  spec: OptionDescription<string> & { readonly default: string },
): Option<string> {
  return {
    ...describe(spec, spec.default === '' ? '' : goQuote(spec.default)),
    kind: 'text',
    default: spec.default,
    typeName: 'string',
    ...plainFlag,
    parse: (value) => value,
    fromConfig: (value) => (typeof value === 'string' ? value : refuse('write a quoted string')),
    append: last,
    problem: (value) => (typeof value === 'string' ? spec.check?.(value) : 'must be text'),
    format: (value) => value,
  }
}

/** A boolean. The bare flag means true. */
export function boolean(
  spec: OptionDescription<boolean> & { readonly default: boolean },
): Option<boolean> {
  return {
    ...describe(spec, spec.default ? 'true' : ''),
    kind: 'boolean',
    default: spec.default,
    typeName: '',
    ...plainFlag,
    isBooleanFlag: true,
    parse: (value) => parseBoolean(value) ?? expected('true or false'),
    fromConfig: (value) => {
      if (typeof value === 'boolean') return value
      // nsqd reads 0 as true and 1 as false, which is surely not what the user meant.
      if (typeof value === 'bigint') return refuse(`write true or false, not ${value}`)
      if (typeof value !== 'string') return refuse('write true or false')
      return parseBoolean(value) ?? refuse(`${goQuote(value)} is neither true nor false`)
    },
    append: last,
    problem: (value) =>
      typeof value === 'boolean' ? spec.check?.(value) : 'must be true or false',
    format: String,
  }
}

/** One of a few words. */
export function choice<const T extends string>(
  spec: OptionDescription<T> & {
    readonly choices: readonly T[]
    readonly default: NoInfer<T>
    readonly ignoreCase?: boolean
    /** The error for a word that isn't one of the choices. */
    readonly invalid?: (text: string) => string
  },
): Option<T> {
  const { choices, ignoreCase = false } = spec
  const invalid = spec.invalid ?? (() => `must be ${oneOf(choices)}`)
  const find = (value: string): T | undefined => {
    const wanted = ignoreCase ? value.toLowerCase() : value
    return choices.find((known) => (ignoreCase ? known.toLowerCase() : known) === wanted)
  }
  return {
    ...describe(spec, goQuote(spec.default)),
    kind: 'choice',
    default: spec.default,
    typeName: choices.join('|'),
    ...plainFlag,
    parse: (value) => find(value) ?? refuse(invalid(value)),
    fromConfig: (value) =>
      (typeof value === 'string' ? find(value) : undefined) ?? refuse(invalid(showValue(value))),
    append: last,
    problem: (value) => {
      const known = choices.find((word) => word === value)
      return known === undefined ? `must be ${oneOf(choices)}` : spec.check?.(known)
    },
    format: (value) => value,
  }
}

/** Several texts: the flag is repeated, the file holds an array or one comma-separated string. */
export function textList(
  spec: OptionDescription<readonly string[]> & { readonly default?: readonly string[] },
): Option<readonly string[]> {
  return {
    ...describe(spec, (spec.default ?? []).join(',')),
    kind: 'textList',
    default: spec.default ?? [],
    typeName: 'value',
    ...plainFlag,
    isList: true,
    parse: (value) => [value],
    fromConfig: (value) => {
      if (typeof value === 'string') return splitCommas(value)
      if (!isTextList(value))
        return refuse('write an array of strings, or one comma-separated string')
      return value
    },
    append: (earlier, later) => [...earlier, ...later],
    problem: (value) => (isTextList(value) ? spec.check?.(value) : 'must be an array of strings'),
    format: (value) => value.join(','),
  }
}

/** Several numbers: the flag is repeated or has commas, the file holds an array or such a string. */
export function floatList(
  spec: OptionDescription<readonly number[]> & { readonly default?: readonly number[] },
): Option<readonly number[]> {
  return {
    ...describe(spec, (spec.default ?? []).join(',')),
    kind: 'floatList',
    default: spec.default ?? [],
    typeName: 'value',
    ...plainFlag,
    isList: true,
    parse: readFloats,
    fromConfig: (value) => {
      if (typeof value === 'string') return readFloats(value)
      if (!Array.isArray(value) || !value.every(isTomlNumber)) {
        return refuse('write an array of numbers')
      }
      return value.map(Number)
    },
    append: (earlier, later) => [...earlier, ...later],
    problem: (value) =>
      Array.isArray(value) && value.every(Number.isFinite)
        ? spec.check?.(value)
        : 'must be an array of numbers',
    format: (value) => value.join(','),
  }
}

/** Anything else that can be written as text. */
export function custom<T>(
  spec: OptionDescription<T> & {
    readonly default: T
    /** The word after the flag in the help text. */
    readonly typeName?: string
    /** Whether the bare flag means `true`. */
    readonly isBooleanFlag?: boolean
    /** Reads the text of a flag or of the file (booleans and integers arrive as text too). */
    readonly parse: (text: string) => T
    readonly format: (value: T) => string
    /** Whether a value given in code is of this option's type. */
    readonly accepts: (value: unknown) => value is T
  },
): Option<T> {
  return {
    ...describe(spec, spec.format(spec.default)),
    kind: 'custom',
    default: spec.default,
    typeName: spec.typeName ?? (spec.isBooleanFlag === true ? '' : 'value'),
    ...plainFlag,
    isBooleanFlag: spec.isBooleanFlag ?? false,
    parse: spec.parse,
    fromConfig: (value) =>
      ['string', 'boolean', 'bigint'].includes(typeof value)
        ? spec.parse(String(value))
        : refuse('write a quoted string'),
    append: last,
    problem: (value) => (spec.accepts(value) ? spec.check?.(value) : 'has an unknown value'),
    format: spec.format,
  }
}

/** Several tables, `[[key]]` in the file. What may be in them is for `check` or the rules across options. */
export function tables(
  spec: OptionDescription<readonly ConfigTable[]>,
): Option<readonly ConfigTable[]> {
  return {
    ...describe(spec, ''),
    kind: 'tables',
    default: [],
    typeName: 'tables',
    ...plainFlag,
    isFileOnly: true,
    parse: () => refuse('cannot be set with a flag'),
    fromConfig: (value) =>
      isTableList(value) ? value.map(withNumbers) : refuse(`write [[${spec.flag}]]`),
    append: last,
    problem: (value) => (isTableList(value) ? spec.check?.(value) : 'must be an array of objects'),
    format: (value) => JSON.stringify(value),
  }
}

/** A table of the configuration file. Its integers are numbers. */
export type ConfigTable = Readonly<Record<string, unknown>>

function isTableList(value: unknown): value is readonly ConfigTable[] {
  return (
    Array.isArray(value) &&
    value.every(
      (item) =>
        typeof item === 'object' &&
        item !== null &&
        !Array.isArray(item) &&
        !(item instanceof Date),
    )
  )
}

function withNumbers(table: ConfigTable): ConfigTable {
  const entries = Object.entries(table)
  return Object.fromEntries(
    entries.map(([key, value]) => [
      key,
      typeof value === 'bigint' ? Number(value) : plainValue(key, value),
    ]),
  )
}

/** The TOML parser returns bigints and objects without a prototype. Code that expects JSON's values fails on both. */
function plainValue(key: string, value: unknown): unknown {
  if (typeof value === 'bigint') {
    return Number.isSafeInteger(Number(value))
      ? Number(value)
      : refuse(`${key} has an integer that is too large; quote it`)
  }
  if (Array.isArray(value)) return value.map((item) => plainValue(key, item))
  if (typeof value !== 'object' || value === null || value instanceof Date) return value
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, plainValue(key, item)]),
  )
}

const plainFlag = {
  isBooleanFlag: false,
  isFileOnly: false,
  isList: false,
} as const

function refuse(reason: string): never {
  throw new OptionValueError(reason)
}

/** The first line is Go's. */
function expected(what: string): never {
  return refuse(`parse error\nexpected ${what}`)
}

function last<T>(_earlier: T, later: T): T {
  return later
}

function readInteger(value: string): number {
  const number = parseGoInteger(value)
  if (number === 'parse error') {
    // Go's syntax comes first, in which a leading 0 means octal.
    const decimal = /^\s*[+-]?0[\d_]/.test(value) ? undefined : parseInteger(value)
    return decimal ?? expected('an integer without separators, such as 10000')
  }
  return typeof number === 'number' ? number : refuse(number)
}

function readSize(value: string): number {
  // Go's syntax comes first: NSQ reads these flags as integers, where a leading 0 means octal.
  if (parseGoInteger(value) !== 'parse error') return readInteger(value)
  return parseSize(value) ?? expected('a size such as 1048576, 512KB or 1.5GB')
}

function readFloat(value: string): number {
  const number = parseGoFloat(value)
  if (number === 'parse error') return expected('a number, such as 0.5')
  return typeof number === 'number' ? number : refuse(number)
}

function readFloats(value: string): readonly number[] {
  return splitCommas(value).map((part) => {
    const number = parseGoFloat(part)
    if (typeof number === 'number') return number
    throw new OptionValueError('parse error', `Could not parse: ${part}`)
  })
}

function outOfRange(
  value: number,
  { min, max }: Ranged,
  show: (bound: number) => string,
): string | undefined {
  if ((min === undefined || value >= min) && (max === undefined || value <= max)) return undefined
  if (min === undefined) return `must be at most ${show(max ?? 0)}`
  if (max === undefined) return `must be at least ${show(min)}`
  return `must be [${show(min)},${show(max)}]`
}

function splitCommas(value: string): readonly string[] {
  return value === '' ? [] : value.split(',').map((part) => part.trim())
}

function isTextList(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}

function isTomlNumber(value: unknown): value is number | bigint {
  return typeof value === 'bigint' || (typeof value === 'number' && Number.isFinite(value))
}

function oneOf(words: readonly string[]): string {
  const lastWord = words.at(-1) ?? ''
  return words.length < 2 ? lastWord : `${words.slice(0, -1).join(', ')} or ${lastWord}`
}
