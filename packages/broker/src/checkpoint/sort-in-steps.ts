import type { Steps } from '../steps.ts'

/** How many numbers are sorted or merged per step. This takes well under a millisecond. */
const STEP = 8_192

/** Sorts ascending, in steps. Modifies `numbers`, and returns either it or a new array. */
export function* sortInSteps(numbers: Float64Array): Steps<Float64Array> {
  const { length } = numbers
  for (let start = 0; start < length; start += STEP) {
    numbers.subarray(start, start + STEP).sort()
    yield
  }
  if (length <= STEP) return numbers
  let source = numbers
  let target: Float64Array = new Float64Array(length)
  for (let width = STEP; width < length; width *= 2) {
    for (let start = 0; start < length; start += width * 2) {
      yield* mergeInSteps(source, target, start, start + width, start + width * 2)
    }
    ;[source, target] = [target, source]
  }
  return source
}

/** Merges the sorted ranges `start`…`middle` and `middle`…`end` of `source` into the same range of `target`. */
function* mergeInSteps(
  source: Float64Array,
  target: Float64Array,
  start: number,
  middle: number,
  end: number,
): Steps<void> {
  const leftEnd = Math.min(middle, source.length)
  const rightEnd = Math.min(end, source.length)
  let left = start
  let right = leftEnd
  let at = start
  while (at < rightEnd) {
    const stop = Math.min(at + STEP, rightEnd)
    for (; at < stop; at++) {
      const takesLeft = left < leftEnd && (right >= rightEnd || source[left]! <= source[right]!)
      target[at] = takesLeft ? source[left++]! : source[right++]!
    }
    yield
  }
}
