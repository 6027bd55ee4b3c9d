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
      /** A value of JSON: text beside text, else a number. */
      readonly type: 'any'
      /** Undefined when it is missing. */
      readonly read: (context: Context) => unknown
      /** Stands in where it is missing, or is nothing that can be used there. */
      readonly otherwise?: unknown
    }
) & {
  /** It is the same for all rows of a column, such as the time at which a score is asked for. */
  readonly isShared?: true
}

/**
 * Does for `count` rows what a function does for one. Row `i` of `a` is `a[i & aMask]`: a value that all rows share is a
 * column of one row, whose mask is 0. Row `i` of `out` is written after row `i` of the others is read, since `out` may be one of
 * them.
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

/** What is known of a value that a function is given when the expression is compiled. */
export interface Given {
  readonly constant?: number | string
  /** Whether a time is part of it. */
  readonly isTime: boolean
}

export interface Refusal {
  readonly reason: string
  /** What to do about it. */
  readonly hint?: string
}

export interface FunctionDefinition {
  /**
   * The type of each argument. Those behind `required` may be left out. A `text` is written in quotes; a `moment` is a number of
   * seconds, or a name whose value may also be a date in ISO 8601.
   */
  readonly takes: readonly ('number' | 'text' | 'moment')[]
  /** All of them if it isn't given. */
  readonly required?: number
  /** Names whose values it gets before what is written, and numbers, such as the origin of a decay. */
  readonly reads?: readonly (string | number)[]
  /** It gets the place where it is written before that, so that two calls can differ. */
  readonly isPlaced?: true
  /** What it gives is a time. */
  readonly givesTime?: true
  /** Gets numbers and texts as `takes` says. The same values must give the same result. */
  readonly run: (...values: never[]) => number
  /** The same for whole columns, where that is worth it. It gets at most three values, all numbers. */
  readonly loop?: Loop
  /** Says what is wrong with what it is given, as far as that can be known before it runs. */
  readonly refuse?: (given: readonly Given[]) => Refusal | undefined
}

/** What an expression may name, and what it is allowed to be. */
export interface Language<Context> {
  /** Those that begin with `#` can't be written: only functions read them. */
  readonly names: ReadonlyMap<string, Name<Context>>
  /**
   * Names with a path of the user's behind them: `body.json` stands for `body.json.customer.id` too. The empty name
   * stands for every path.
   */
  readonly paths?: ReadonlyMap<string, (path: readonly string[]) => Name<Context>>
  /** By name, in lower case; expressions may write them in any. */
  readonly functions: ReadonlyMap<string, FunctionDefinition>
  /**
   * Switches `in`, `contains` and `~` on. It makes what `~` asks from the pattern behind it, and throws where that is
   * wrong.
   */
  readonly matcher?: (pattern: string) => (text: string) => boolean
  readonly limits?: Partial<Limits>
  /** Whether JSON fields keep the digits of integers that a double would round. */
  readonly hasExactIntegers?: boolean
}
