import type { Checked } from './check.ts'
import { numberOf, textOf } from './compile.ts'
import { isText, type Term } from './term.ts'

/** A part of an expression with the value that it has in one context. */
export interface Explained {
  readonly text: string
  readonly value: number | string
  readonly parts: readonly Explained[]
}

/** The names that an expression reads, with their values in one context. */
export function valuesRead<Context>(
  { term }: Checked<Context>,
  context: Context,
): ReadonlyMap<string, number | string> {
  const values = new Map<string, number | string>()
  const read = (one: Term<Context>): void => {
    if (one.kind === 'name' && !one.text.startsWith('#')) {
      values.set(one.text, one.form === 'text' ? textOf(one)(context) : numberOf(one)(context))
    }
    if ('values' in one) one.values.forEach(read)
  }
  read(term)
  return values
}

/** Evaluates every subexpression. Literals get no entry of their own. */
export function explain<Context>({ text, term }: Checked<Context>, context: Context): Explained {
  const explained = (one: Term<Context>): Explained => {
    const { start, end } = one
    const values = 'values' in one ? one.values : []
    // Implicit arguments have the span of the whole call.
    const written = one.kind === 'call' ? values.filter((value) => value.end < end) : values
    return {
      text: text.slice(start, end),
      value: isText(one) ? textOf(one)(context) : numberOf(one)(context),
      parts: written.filter(({ kind }) => kind !== 'constant').map(explained),
    }
  }
  return explained(term)
}
