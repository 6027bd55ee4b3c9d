import type { Term } from './term.ts'

/**
 * Finds the names that must be one of some strings for the expression to hold, such as both in `a == "x" && b in ("y",
 * "z")`. Only conjunctions are followed.
 */
export function requiredTexts<Context>(
  term: Term<Context>,
  found = new Map<string, readonly string[]>(),
): ReadonlyMap<string, readonly string[]> {
  const add = (name: Term<Context>, values: readonly Term<Context>[]): void => {
    const texts = values.flatMap(({ constant }) => (typeof constant === 'string' ? [constant] : []))
    if (name.kind === 'name' && texts.length === values.length) found.set(name.text, texts)
  }
  if (term.kind === 'operation' && term.operator === '&&') {
    for (const value of term.values) requiredTexts(value, found)
  } else if (term.kind === 'in' || (term.kind === 'texts' && term.operator === '==')) {
    const [first, ...others] = term.values
    add(first!, others)
    if (term.kind === 'texts') add(others[0]!, [first!])
  }
  return found
}
