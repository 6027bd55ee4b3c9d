/** Row indexes by descending score. Ties keep the order of the entries, newest first. NaN comes last. */
export function orderOf(scores: Float64Array): Uint16Array {
  return Uint16Array.from(scores.keys()).toSorted((left, right) => {
    return compareScores(scores[left]!, scores[right]!) || left - right
  })
}

/** Negative if `left` ranks higher. */
export function compareScores(left: number, right: number): number {
  if (left > right) return -1
  if (left < right) return 1
  return Number(Number.isNaN(left)) - Number(Number.isNaN(right))
}
