import { median } from '../metrics.ts'
import type { Runs } from './workload.ts'

/** A workload is named if it costs more than this many times as much as on the baseline. */
export const LIMIT = 1.1
/** V8 compiles each process a little differently, so a close result must not rest on one pair of servers. */
const PAIRS_PER_START = 8
const MAX_PAIRS_FACTOR = 8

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
 * Measures both sides in pairs of consecutive runs. The side that starts alternates.
 *
 * A shared machine changes its speed by more than the limit every few seconds. So both sides' servers stay up, which keeps the
 * runs of a pair close in time, and the number of pairs follows a sequential sign test: it ends once the pairs on one side of the
 * limit outnumber the others by `lead`, or after eight times as many pairs. All of them count.
 *
 * In some workloads, the servers that are started second cost more for as long as they run. That side is the current one at first,
 * and changes with each start. A lead above the limit ends the comparison only when both orders have had the same number of pairs.
 */
export async function compare(start: (side: Side) => Runs, lead: number): Promise<Comparison> {
  const runs: Record<Side, number[]> = { baseline: [], current: [] }
  const ratios: number[] = []
  for (let starts = 0; !isDecided(ratios, lead); starts++) {
    const started = { baseline: start('baseline'), current: start('current') }
    try {
      for (let i = 0; i < PAIRS_PER_START && !isDecided(ratios, lead); i++) {
        const sides: Side[] = ['baseline', 'current']
        for (const side of (starts + i) % 2 === 0 ? sides : sides.toReversed()) {
          const cost = Number((await started[side].next()).value)
          if (!(cost > 0 && cost < Infinity)) throw new Error(`with a cost of ${cost} (${side})`)
          runs[side].push(cost)
        }
        ratios.push(runs.current.at(-1)! / runs.baseline.at(-1)!)
      }
    } finally {
      await Promise.all([started.baseline.return(), started.current.return()])
    }
  }
  return {
    baseline: median(runs.baseline)!,
    current: median(runs.current)!,
    ratios,
    ratio: median(ratios)!,
  }
}

function isDecided(ratios: readonly number[], lead: number): boolean {
  const above = ratios.filter((ratio) => ratio > LIMIT).length
  const within = ratios.length - above
  const isBalanced = ratios.length % (2 * PAIRS_PER_START) === 0
  if (above - within >= lead && isBalanced) return true
  return within - above >= lead || ratios.length >= MAX_PAIRS_FACTOR * lead
}
