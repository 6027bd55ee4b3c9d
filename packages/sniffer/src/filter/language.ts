import { Pattern } from '@tsq/daemon'
import { arithmetic, type Language, type Name, valueAt } from '@tsq/expression'

import type { BodyView } from './body-view.ts'

/** The language of filters, over things that have a body. */
export function languageWith<T extends BodyView>(names: ReadonlyMap<string, Name<T>>): Language<T> {
  return {
    names,
    paths: new Map([['body.json', valueOf]]),
    functions: arithmetic,
    matcher,
    hasExactIntegers: true,
  }
}

function valueOf(path: readonly string[]): Name<BodyView> {
  return { type: 'any', read: ({ json }) => valueAt(json, path) }
}

/** Looks for the pattern anywhere in a text, in time that grows only with their lengths. */
function matcher(pattern: string): (text: string) => boolean {
  const compiled = new Pattern(pattern)
  return (text) => compiled.occursIn(text)
}
