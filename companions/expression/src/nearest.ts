import { distance as editDistance } from 'fastest-levenshtein'

/** Suggests the closest candidate for a mistyped name; undefined if none is close. */
export function didYouMean(name: string, candidates: Iterable<string>): string | undefined {
  const typed = name.toLowerCase()
  let best: string | undefined
  // A third of the letters may be wrong.
  let limit = Math.min(4, Math.max(1, Math.floor(name.length / 3)))
  for (const candidate of candidates) {
    if (Math.abs(candidate.length - name.length) > limit) continue
    const distance = editDistance(typed, candidate.toLowerCase())
    if (distance > limit) continue
    best = candidate
    limit = distance - 1
  }
  return best === undefined ? undefined : `did you mean ${best}?`
}
