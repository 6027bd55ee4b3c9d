// The types of settings. Each factory function builds one row of the table in `table.ts`.

import {
  fieldsOf,
  isBeyondOnePointer,
  parseBoolean,
  parseDuration,
  parseNumber,
  parseSize,
  type ValueKind,
} from '@tsq/protocol'
import { headerWarning, pointerMeantBy, pointerWarning } from '@tsq/protocol/values'

import type { TimeFlags } from './time-limits.ts'
import { formatSize, formatSpan } from './units.ts'

/** A value in its JSON form. `null` means unset. */
export type RawValue = string | number | null

/** What a setting's limits depend on. */
export interface SettingLimits extends TimeFlags {
  /** Undefined if the flag is not set. */
  readonly maxReqTimeoutMs: number | undefined
}

/** One row of the table. */
export interface Setting<T> {
  readonly name: string
  readonly default: T
  /** Describes the valid values. The text follows `must be`. */
  readonly allowed: string
  /** The valid values of an enumeration. */
  readonly choices?: readonly string[]
  /** For help and the reference page. */
  readonly doc: string
  /** Absent for keywords and for a syntax of the setting's own. */
  readonly kind?: ValueKind
  /** Parses a value from JSON, TOML or a command line. Undefined if it is invalid. */
  read(raw: unknown, limits: SettingLimits): T | undefined
  /** Formats a value in canonical form. */
  write(value: T): RawValue
  /** What is wrong with invalid text, if the setting can say more than `allowed`. */
  problem?(raw: string): string | undefined
  /** Why a valid value may not be what the user meant. */
  caution?(value: T, raw: unknown): string | undefined
  /** Why a text that {@link read} accepts is likely to mean something else, and what to write instead. */
  ambiguity?(text: string): string | undefined
}

interface Description<T> {
  readonly name: string
  readonly default: T
  readonly doc: string
}

interface Ranged {
  readonly min: number
  readonly max: number
}

/** An enumeration. */
export function choice<const T extends string>(
  row: Description<NoInfer<T>> & { readonly choices: readonly T[] },
): Setting<T> {
  return {
    ...row,
    allowed: row.choices.join(' or '),
    read: (raw) => row.choices.find((word) => word === wordOf(raw)),
    write: (value) => value,
  }
}

export function yesOrNo(row: Description<boolean>): Setting<boolean> {
  return {
    ...row,
    allowed: 'yes or no',
    choices: ['yes', 'no'],
    read: (raw) => parseBoolean(wordOf(raw)),
    write: (value) => (value ? 'yes' : 'no'),
  }
}

/** A number. If its default is 0, that is allowed too, whatever the range. */
export function number(
  row: Description<number> & Ranged & { readonly isWhole: boolean; readonly zero?: string },
): Setting<number> {
  const range = `${row.isWhole ? 'an integer' : 'a number'} from ${row.min} to ${row.max}`
  return {
    ...row,
    kind: row.isWhole ? 'integer' : 'number',
    allowed: row.zero === undefined ? range : `${range}, or 0 for ${row.zero}`,
    read: (raw) => {
      const value = numberOf(raw)
      if (value === undefined || (row.isWhole && !Number.isInteger(value))) return undefined
      return isIn(row, value) ? value : undefined
    },
    write: (value) => value,
  }
}

/** A duration in milliseconds. */
export function span(
  row: Description<number> & Ranged & { readonly zero?: string },
): Setting<number> {
  const range = `a duration from ${formatSpan(row.min)} to ${formatSpan(row.max)}`
  return {
    ...row,
    kind: 'duration',
    allowed: row.zero === undefined ? range : `${range}, or 0 for ${row.zero}`,
    read: (raw) => {
      const value = millisecondsOf(raw)
      return value !== undefined && isIn(row, value) ? value : undefined
    },
    write: (value) => (value === 0 ? 0 : formatSpan(value)),
  }
}

/** A number of bytes. */
export function size(
  row: Description<number> & { readonly min: number; readonly zero: string },
): Setting<number> {
  return {
    ...row,
    kind: 'size',
    allowed: `a size of at least ${formatSize(row.min)}, or 0 for ${row.zero}`,
    read: (raw) => {
      const value = numberOf(raw) ?? (typeof raw === 'string' ? parseSize(raw) : undefined)
      if (value === undefined || !Number.isSafeInteger(value)) return undefined
      return value === 0 || value >= row.min ? value : undefined
    },
    write: (value) => (value === 0 ? 0 : formatSize(value)),
  }
}

const MAX_POINTER_BYTES = 256
const MAX_POINTER_STEPS = 8
const POINTER = /^json:(?:\/(?:[^~/]|~[01])*)+$/

const MAX_FIELDS = 4
const HEADER = /^header:[\w#-]{1,256}$/

/** Selects a value of a message: a keyword, or fields of its body and its headers. */
export function source(
  row: Description<string> & { readonly words: readonly string[] },
): Setting<string> {
  return {
    ...row,
    allowed: `${row.words.join(', ')}, json:/path, header:name, or up to ${MAX_FIELDS} such fields with commas between them`,
    read: (raw) => {
      if (isOff(raw)) return 'off'
      const fields = typeof raw === 'string' ? fieldsOf(raw) : []
      const areValid = fields.every((field) => isPointer(field) || HEADER.test(field))
      if (fields.length > 0 && fields.length <= MAX_FIELDS && areValid) return fields.join(',')
      return row.words.find((word) => word === wordOf(raw))
    },
    write: (value) => value,
    caution: (value) =>
      fieldsOf(value)
        .map((field) =>
          field.startsWith('json:')
            ? pointerWarning(field.slice('json:'.length))
            : headerWarning(field),
        )
        .find((warning) => warning !== undefined),
  }
}

/** Like {@link pointerHint}, for text that may name several fields. */
export function fieldsHint(text: string): string {
  return (
    fieldsOf(text).map(pointerHint).find(Boolean) ??
    (isBeyondOnePointer(text) ? '' : pointerHint(text))
  )
}

export function isPointer(text: string): boolean {
  return POINTER.test(text) && pointerHint(text) === ''
}

/** For the end of an error: why text that looks like a JSON pointer is refused. Otherwise empty. */
export function pointerHint(text: string): string {
  if (!/^json:|^[/$]/i.test(text)) return ''
  if (!text.startsWith('json:/')) {
    const meant = pointerMeantBy(text.replace(/^json[:.]/i, '')) ?? 'json:/customer/id'
    return ` (write a JSON pointer such as ${meant})`
  }
  if (!POINTER.test(text)) return ' (write "~" in a name as ~0, and "/" as ~1)'
  const bytes = Buffer.byteLength(text) - 'json:'.length
  if (bytes > MAX_POINTER_BYTES)
    return ` (the pointer has ${bytes} bytes, and the limit is ${MAX_POINTER_BYTES})`
  const steps = text.split('/').length - 1
  return steps > MAX_POINTER_STEPS
    ? ` (the pointer has ${steps} levels, and the limit is ${MAX_POINTER_STEPS})`
    : ''
}

function isIn({ min, max, zero }: Ranged & { readonly zero?: string }, value: number): boolean {
  return (value === 0 && zero !== undefined) || (value >= min && value <= max)
}

/** A scalar as a keyword: trimmed, in lower case, with `_` for `-`. Empty for anything else. */
function wordOf(raw: unknown): string {
  const isScalar = ['string', 'number', 'bigint', 'boolean'].includes(typeof raw)
  return isScalar ? String(raw).trim().toLowerCase().replaceAll('-', '_') : ''
}

/** Whether the value is `off`, `no` or `false`. What 0 means depends on the setting. */
export function isOff(raw: unknown): boolean {
  const word = wordOf(raw)
  return word !== '0' && parseBoolean(word) === false
}

/** Whether the text has a number such as `10.000`, whose point is a thousands separator in many locales. */
export function hasAmbiguousPoint(text: string): boolean {
  return /(?<![\d.])[1-9]\d{0,2}\.\d{3}(?!\d)/.test(text)
}

/** Reads a number from JSON, TOML or a command line. `off` means 0. */
export function numberOf(raw: unknown): number | undefined {
  if (typeof raw === 'bigint' || typeof raw === 'number') return Number(raw)
  if (isOff(raw)) return 0
  return typeof raw === 'string' ? parseNumber(raw) : undefined
}

/** Text needs a unit. A number, which only JSON and TOML can express, means milliseconds. */
export function millisecondsOf(raw: unknown): number | undefined {
  if (typeof raw !== 'string' || isOff(raw)) {
    const value = numberOf(raw)
    return Number.isInteger(value) ? value : undefined
  }
  const ms = parseDuration(raw)
  // Rounding to 0 would turn the setting off.
  return ms === undefined || (ms !== 0 && ms < 0.5) ? undefined : Math.round(ms)
}
