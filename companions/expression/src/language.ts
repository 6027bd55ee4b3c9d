import type { Limits } from './parser.ts'

/** What a name stands for. `Context` is what an expression is evaluated for, such as one event. */
export type Name<Context> = (
  | {
      readonly type: 'number'
      /** NaN when it is missing. */
      readonly read: (context: Context) => number
      /** Seconds since 1970. */
      readonly isTime?: true
    }
  /** Empty when it is missing. */
  | { readonly type: 'text'; readonly read: (context: Context) => string }
  | {
      /** A JSON value. It is a string when compared with a string, and otherwise a number. */
      readonly type: 'any'
      /** Undefined when it is missing. */
      readonly read: (context: Context) => unknown
      /** The default if the value is missing or has the wrong type. */
      readonly otherwise?: unknown
    }
) & {
  /** The value is the same for all rows, such as the time of a ranking request. */
  readonly isShared?: true
}

/**
 * The vectorized form of a function, over `count` rows. Row `i` of `a` is `a[i & aMask]`: a value that all rows share
 * is a column of one row, with mask 0. `out` may alias an input, so row `i` must be read before it is written.
 */
export type Loop = (
  out: Float64Array,
  count: number,
  a: Float64Array,
  aMask: number,
  b: Float64Array,
  bMask: number,
  c: Float64Array,
  cMask: number,
) => void

/** What is known about an argument at compile time. */
export interface Given {
  readonly constant?: number | string
  /** Whether it depends on a time. */
  readonly isTime: boolean
}

export interface Refusal {
  readonly reason: string
  /** A suggested fix. */
  readonly hint?: string
}

export interface FunctionDefinition {
  /**
   * The type of each argument. A `text` must be a string literal. A `moment` is a number of seconds, or a name whose
   * value may also be an ISO 8601 date.
   */
  readonly takes: readonly ('number' | 'text' | 'moment')[]
  /** The number of required arguments; all of them by default. */
  readonly required?: number
  /** Implicit arguments that precede the written ones: names to read, or constants such as the origin of a decay. */
  readonly reads?: readonly (string | number)[]
  /** Passes the call's source offset between the implicit and the written arguments, so that two calls can differ. */
  readonly isPlaced?: true
  /** Whether its result is a time. */
  readonly givesTime?: true
  /** Must be pure. Gets the implicit arguments, and then those in `takes`. */
  readonly run: (...values: never[]) => number
  /** An optional vectorized form. It gets at most three arguments, all numbers. */
  readonly loop?: Loop
  /** Validates the arguments at compile time. */
  readonly refuse?: (given: readonly Given[]) => Refusal | undefined
}

/** The names, functions and limits that an expression is compiled against. */
export interface Language<Context> {
  /** Names that begin with `#` cannot be written in an expression; only functions read them. */
  readonly names: ReadonlyMap<string, Name<Context>>
  /**
   * Prefixes that any path may follow: `body.json` also covers `body.json.customer.id`. The empty prefix covers every
   * name.
   */
  readonly paths?: ReadonlyMap<string, (path: readonly string[]) => Name<Context>>
  /** Keyed by lowercase name. Calls are case-insensitive. */
  readonly functions: ReadonlyMap<string, FunctionDefinition>
  /** Enables `in`, `contains` and `~`. Compiles the pattern of a `~`, and throws if that is invalid. */
  readonly matcher?: (pattern: string) => (text: string) => boolean
  readonly limits?: Partial<Limits>
  /** Whether JSON fields keep the digits of integers that a double would round. */
  readonly hasExactIntegers?: boolean
}
