// Projects scores over the coming days, and picks the posts to plot.

import type { ShownPost } from '../../../src/demo/api.ts'
import { orderOf } from '../../../src/rank/order.ts'
import type { Ranker } from '../score/scores.ts'

export const HOUR_MS = 3_600_000
export const DAYS = 5
const STEP_HOURS = 2
const MAX_CURVES = 6

export interface Curve {
  readonly post: ShownPost
  /** One for each of {@link hours}. */
  readonly scores: readonly number[]
}

/** The sample times, in hours from now. */
export const hours = Array.from(
  { length: (DAYS * 24) / STEP_HOURS + 1 },
  (_, at) => at * STEP_HOURS,
)

export interface Projection {
  readonly curves: readonly Curve[]
  /** The highest score at each time. */
  readonly best: readonly number[]
  /** The number of scores computed. */
  readonly count: number
  readonly tookMs: number
}

/** The curves of the posts that lead at the start, the end and the middle of the period. */
export function project(ranker: Ranker, posts: readonly ShownPost[], nowMs: number): Projection {
  const started = performance.now()
  const scored = hours.map((hour) => ranker.scoresAt(nowMs + hour * HOUR_MS))
  const tookMs = performance.now() - started
  const orders = [scored[0]!, scored.at(-1)!, scored[scored.length >> 1]!].map(orderOf)
  const leaders = new Set<number>()
  for (let rank = 0; rank < posts.length && leaders.size < MAX_CURVES; rank++) {
    for (const order of orders) if (leaders.size < MAX_CURVES) leaders.add(order[rank]!)
  }
  const curves = [...leaders].map((row) => ({
    post: posts[row]!,
    scores: scored.map((scores) => scores[row]!),
  }))
  const best = scored.map((scores) => scores[orderOf(scores)[0] ?? 0] ?? 0)
  return { curves, best, count: posts.length * hours.length, tookMs }
}
