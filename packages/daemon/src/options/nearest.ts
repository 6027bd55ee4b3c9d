import { distance as editDistance } from 'fastest-levenshtein'

/** The candidate that a mistyped name probably meant; undefined when none is close. */
export function nearest(name: string, candidates: Iterable<string>): string | undefined {
  let best: string | undefined
  // Up to a third of the name may be wrong, but at most 4 letters.
  let bestDistance = Math.min(4, Math.floor(Math.max(name.length, 3) / 3)) + 1
  for (const candidate of candidates) {
    const distance = editDistance(name.toLowerCase(), candidate.toLowerCase())
    if (distance < bestDistance) {
      best = candidate
      bestDistance = distance
    }
  }
  return best
}

/** The end of a sentence that names the nearest candidate; empty if there is none. */
export function suggestion(name: string, candidates: Iterable<string>): string {
  const found = nearest(name, candidates)
  return found === undefined ? '' : `; did you mean ${found}?`
}
