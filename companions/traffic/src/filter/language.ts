import { Pattern } from '@tsq/daemon'
import { arithmetic, type Language, type Name, valueAt } from '@tsq/expression'

import type { BodyView } from './body-view.ts'

/** The filter language over the given names, plus `body.json.PATH`. */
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

/** Matches anywhere in a text, without backtracking. */
function matcher(pattern: string): (text: string) => boolean {
  const compiled = new Pattern(pattern)
  return (text) => compiled.occursIn(text)
}
