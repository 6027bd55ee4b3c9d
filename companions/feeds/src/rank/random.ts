// Deterministic random numbers. A value depends only on the seed, the activity and the call's position in the score,
// not on the order of evaluation.

import type { FunctionDefinition } from '@tsq/expression'

const READS = ['#seed', '#id'] as const
/** After this many draws outside the bounds, the value is clamped. */
const MAX_DRAWS = 50

/** A number in [0, 1). */
export function uniform(seed: number, id: number, position: number, draw: number): number {
  let high = Math.imul((id / 2 ** 32) ^ seed, 0x9e3779b1) ^ Math.imul(position + 1, 0x85ebca6b)
  let low = Math.imul(id ^ (seed / 2 ** 32), 0xc2b2ae35) ^ Math.imul(draw + 1, 0x27d4eb2f)
  for (let round = 0; round < 3; round++) {
    high = Math.imul(high ^ (high >>> 16) ^ low, 0x21f0aaad)
    low = Math.imul(low ^ (low >>> 15) ^ high, 0x735a2d97)
  }
  high ^= high >>> 15
  low ^= low >>> 16
  return ((high >>> 5) * 2 ** 26 + (low >>> 6)) / 2 ** 53
}

/** The standard normal distribution, by the Box-Muller transform. */
function normal(seed: number, id: number, position: number, draw: number): number {
  const radius = Math.sqrt(-2 * Math.log(1 - uniform(seed, id, position, 2 * draw)))
  return radius * Math.cos(2 * Math.PI * uniform(seed, id, position, 2 * draw + 1))
}

/** `rand()` is in [0, 1), `rand(a, b)` in [a, b). */
export const rand: FunctionDefinition = {
  takes: ['number', 'number'],
  required: 0,
  reads: READS,
  isPlaced: true,
  run: (seed: number, id: number, position: number, from = 0, to = 1) =>
    from + (to - from) * uniform(seed, id, position, 0),
  refuse: (given) =>
    given.length === 1
      ? { reason: 'rand takes 0 or 2 arguments', hint: 'write rand(0, 10) for a number below 10' }
      : undefined,
}

/** `rand_normal()` has the mean 0 and the deviation 1; `rand_normal(a, b, deviation, mean)` stays between a and b. */
export const randNormal: FunctionDefinition = {
  takes: ['number', 'number', 'number', 'number'],
  required: 0,
  reads: READS,
  isPlaced: true,
  run: (
    seed: number,
    id: number,
    position: number,
    from = Number.NEGATIVE_INFINITY,
    to = Number.POSITIVE_INFINITY,
    deviation = 1,
    mean = 0,
  ) => {
    for (let draw = 0; ; draw++) {
      const value = mean + deviation * normal(seed, id, position, draw)
      const isWithin = value >= from && value <= to
      if (isWithin || Number.isNaN(value) || draw === MAX_DRAWS) {
        return isWithin ? value : Math.min(Math.max(value, from), to)
      }
    }
  },
  refuse: (given) =>
    given.length > 0 && given.length < 4
      ? {
          reason: 'rand_normal takes 0 or 4 arguments',
          hint: 'write rand_normal(from, to, deviation, mean)',
        }
      : undefined,
}
