// The definition of an option. Flag parsing, configuration keys, validation, help text and the reference page are all
// derived from it.

import { maskSecrets } from '../log/mask-secrets.ts'

type Values = Readonly<Record<string, unknown>>
type FindsData = (values: Values) => boolean | number

/** The fields common to options of all kinds. */
export interface OptionDescription<T> {
  /** The flag's name without dashes, as NSQ spells it. */
  readonly flag: string
  /** The key in the configuration file; the flag with `-` replaced by `_` unless given. */
  readonly key?: string
  /** A sentence or two for `--help` and the reference page. */
  readonly doc: string
  /** Heading under which help and reference list it. */
  readonly group?: string
  /** What help and reference show instead of a default that differs from machine to machine. */
  readonly defaultText?: string
  /** For a default that depends on other options, which must have plain defaults. Describe it in `defaultText`. */
  readonly defaultFrom?: (values: Values) => T
  /** Why it no longer does anything, or what to write instead. Using it gives a warning. */
  readonly deprecated?: string
  /** A rule the type can't express; returns what follows `--flag `, such as `must be post or get`. */
  readonly check?: (value: T) => string | undefined
  /** Like `check`, for a value that is allowed but is probably a mistake. */
  readonly caution?: (value: T) => string | undefined
  /**
   * Whether it restricts access, or which values as written do. If such an option is unset and something that resembles
   * it would be ignored, the daemon does not start.
   */
  readonly restricts?: boolean | ((written: unknown) => boolean)
  /** For an option that says where the data is: whether these values of all options lead to existing data. A larger number stands for data that is more worth keeping. */
  readonly findsData?: FindsData
}

/** One row of an option table. */
export interface Option<T> {
  readonly kind: OptionKind
  readonly flag: string
  readonly key: string
  readonly default: T
  readonly doc: string
  readonly group: string
  readonly defaultText: string
  readonly defaultFrom?: ((values: Values) => T) | undefined
  readonly deprecated: string | undefined
  /** The word after the flag in the help text; empty for booleans. */
  readonly typeName: string
  /** Whether the bare flag means true, so that a value is taken only after `=`. */
  readonly isBooleanFlag: boolean
  /** Whether it can be given in the configuration file and in code only. */
  readonly isFileOnly: boolean
  /** Whether repeating the flag adds to the list rather than replacing the value. */
  readonly isList: boolean
  readonly restricts: boolean | ((written: unknown) => boolean)
  readonly findsData: FindsData | undefined
  /** Whether its key may be meant for another daemon that reads the same file. An invalid value there is only a warning. */
  readonly isKeyShared?: boolean

  /** Reads one flag value. @throws {OptionValueError} */
  parse(text: string): T
  /** Reads a value of the configuration file; integers arrive as bigint. @throws {OptionValueError} */
  fromConfig(value: unknown): T
  /** Joins the values of a repeated flag. */
  append(earlier: T, later: T): T
  /** What is wrong with a value from code, flag or file. The text follows `--flag `. */
  problem(value: unknown): string | undefined
  /** What is doubtful about a valid value. The text follows `--flag `. */
  caution(value: T): string | undefined
  /** The value as Go prints it. */
  format(value: T): string
}

export type OptionKind =
  | 'duration'
  | 'integer'
  | 'float'
  | 'text'
  | 'textList'
  | 'floatList'
  | 'boolean'
  | 'choice'
  | 'tables'
  | 'custom'

/** A flag or configuration value that can't be read. The message is the reason alone, as Go words it. */
export class OptionValueError extends Error {
  override readonly name = 'OptionValueError'
  readonly code = 'ERR_OPTION_VALUE'
  /** The whole first line to print, with exit code 1, where NSQ doesn't treat it as a flag error. */
  readonly fatal: string | undefined

  constructor(reason: string, fatal?: string) {
    super(reason)
    this.fatal = fatal
  }
}

export const DEFAULT_GROUP = 'General'

/** The parts of an option that don't depend on its kind. */
export function describe<T>(description: OptionDescription<T>, defaultText: string) {
  return {
    flag: description.flag,
    key: description.key ?? description.flag.replaceAll('-', '_'),
    doc: description.doc,
    group: description.group ?? DEFAULT_GROUP,
    defaultText: description.defaultText ?? defaultText,
    defaultFrom: description.defaultFrom,
    deprecated: description.deprecated,
    restricts: description.restricts ?? false,
    findsData: description.findsData,
    caution: description.caution ?? (() => undefined),
  }
}

/** How an error message shows a value, in the manner of Go's `%v`, without secrets. */
export function showValue(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(showValue).join(' ')}]`
  if (typeof value === 'object' && value !== null) return JSON.stringify(value, jsonSafe)
  return maskSecrets(String(value))
}

function jsonSafe(key: string, value: unknown): unknown {
  if (/pass|secret|hash|token/i.test(key)) return 'xxx'
  if (typeof value === 'string') return maskSecrets(value)
  return typeof value === 'bigint' ? Number(value) : value
}
