import { median } from '../metrics.ts'

/** A workload is named if it costs more than this many times as much as on the baseline. */
export const LIMIT = 1.1

export type Side = 'baseline' | 'current'

export interface Comparison {
  /** The median costs. */
  readonly baseline: number
  readonly current: number
  /** Current ÷ baseline, for each pair of runs. */
  readonly ratios: readonly number[]
  /** The median of the ratios. */
  readonly ratio: number
}

/**
 * Measures both sides in pairs of consecutive runs, so that a slow period of the machine affects both. The side that
 * starts alternates. If any pair is above the limit, three times as many are run, and all count. Single pairs often differ
 * by more than the limit, so among many workloads a few unlucky pairs in a row are to be expected.
 */
export async function compare(
  measure: (side: Side) => Promise<number>,
  pairs: number,
): Promise<Comparison> {
  const runs: Record<Side, number[]> = { baseline: [], current: [] }
  const ratios: number[] = []
  while (ratios.length < (ratios.some((ratio) => ratio > LIMIT) ? 3 * pairs : pairs)) {
    const sides: Side[] = ['baseline', 'current']
    for (const side of ratios.length % 2 === 0 ? sides : sides.toReversed()) {
      const cost = await measure(side)
      if (!(cost > 0 && cost < Infinity)) throw new Error(`with a cost of ${cost} (${side})`)
      runs[side].push(cost)
    }
    ratios.push(runs.current.at(-1)! / runs.baseline.at(-1)!)
  }
  return {
    baseline: median(runs.baseline)!,
    current: median(runs.current)!,
    ratios,
    ratio: median(ratios)!,
  }
}
