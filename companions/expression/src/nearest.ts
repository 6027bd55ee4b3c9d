import { nearest } from '@tsq/protocol/values'

/** Suggests the closest candidate for a mistyped name; undefined if none is close. */
export function didYouMean(name: string, candidates: Iterable<string>): string | undefined {
  const best = nearest(name, candidates)
  return best === undefined ? undefined : `did you mean ${best}?`
}
