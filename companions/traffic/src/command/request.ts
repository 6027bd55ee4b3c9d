// The parsed command line of `tsq sniff`.

import { existsSync } from 'node:fs'

import { argument, repeated, UsageError } from '@tsq/daemon/command'

import type { Filter } from '../filter/filter.ts'
import type { SniffOptions } from './options.ts'

export interface Request<F = Filter> {
  readonly verb: 'lines' | 'summary' | 'top' | 'conn' | 'trace'
  /** The number of a connection for `conn`, the id of a message for `trace`. */
  readonly subject: string
  /** Captures to read; `-` is standard input. Empty for a live capture. */
  readonly files: readonly string[]
  readonly filter: F | undefined
  readonly values: SniffOptions
}

export const inputArgument = repeated(
  argument(
    `capture files (- for standard input) and at most one filter, such as 'topic == "orders"'; without a file, traffic is captured live`,
  ),
  0,
)

/** @throws {UsageError} */
export function filesAndFilter<F>(
  words: readonly string[],
  compile: (text: string) => F,
): Pick<Request<F>, 'files' | 'filter'> {
  const [expression, second] = words.filter((word) => !isFile(word))
  if (second !== undefined)
    throw new UsageError(`only one filter is allowed, but got another: ${second}`)
  return { files: words.filter(isFile), filter: filterFrom(expression, compile) }
}

/** @throws {UsageError} */
export function filterFrom<F>(
  text: string | undefined,
  compile: (text: string) => F,
): F | undefined {
  try {
    return text === undefined ? undefined : compile(text)
  } catch (error) {
    throw new UsageError((error as Error).message, { cause: error })
  }
}

/** A word is a filter if it contains an operator or a space, and no such file exists. */
function isFile(word: string): boolean {
  return word === '-' || existsSync(word) || !/[\s=<>!~()]/.test(word)
}

export function showsBodies({ verb, values }: Pick<Request, 'verb' | 'values'>): boolean {
  return verb !== 'summary' && verb !== 'top' && values.maxShownBytes > 0
}
