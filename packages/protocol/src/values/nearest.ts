/** The candidate that a mistyped name probably meant; undefined when none is close. Case is ignored. */
export function nearest(name: string, candidates: Iterable<string>): string | undefined {
  const typed = name.toLowerCase()
  let best: string | undefined
  // Up to a third of the name may be wrong, but at most 4 letters.
  let bestDistance = Math.min(4, Math.floor(Math.max(name.length, 3) / 3)) + 1
  for (const candidate of candidates) {
    // This also bounds the work for a very long name.
    if (Math.abs(typed.length - candidate.length) >= bestDistance) continue
    const distance = editDistance(typed, candidate.toLowerCase())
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

/** The fewest insertions, deletions, substitutions and swaps of adjacent letters that turn one text into the other. */
export function editDistance(a: string, b: string): number {
  // Row i has the distances from the first i letters of `a` to each prefix of `b`.
  let beforeLast: number[] = []
  let last = Array.from({ length: b.length + 1 }, (_, j) => j)
  for (let i = 1; i <= a.length; i++) {
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const substitution = last[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      const swap = isSwap ? beforeLast[j - 2]! + 1 : Infinity
      row.push(Math.min(last[j]! + 1, row[j - 1]! + 1, substitution, swap))
    }
    beforeLast = last
    last = row
  }
  return last[b.length]!
}
