// Hot path: exp() dominates the cost of a decay function, and Math.exp takes twice as long (bench/scores.ts).

const STEPS = 2_048
/** ln 2 / 2048, split into a high and a low part for precision. */
const STEP = Math.fround(Math.LN2 / STEPS)
const STEP_REST = Math.LN2 / STEPS - STEP + 2.319046813846299e-17 / STEPS
const PER_STEP = STEPS / Math.LN2
/** Below this exponent the result is 0. */
const MIN_EXPONENT = -750
/** 2 ** -(i / 2048) */
const FRACTIONS = Float64Array.from({ length: STEPS }, (_, i) => 2 ** -(i / STEPS))
/** 2 ** -i, down to 0 */
const HALVES = Float64Array.from({ length: 1_100 }, (_, i) => 2 ** -i)
const SIXTH = 1 / 6

/** exp(x) for x <= 0, accurate to about 15 digits. It has no branches, which would slow down loops. */
export function fastExp(given: number): number {
  const power = Math.max(given, MIN_EXPONENT)
  // Range reduction: the nearest whole number of steps, and a remainder of either sign.
  const steps = (0.5 - power * PER_STEP) | 0
  const x = power + steps * STEP + steps * STEP_REST
  const series = 1 + x * (1 + x * (0.5 + x * SIXTH))
  return FRACTIONS[steps & 2_047]! * HALVES[steps >> 11]! * series
}
