// The field `removals` of `topic.json`. See docs/dev/jobs.md#the-lists-of-removals.

import type { Range } from '../log/holes.ts'

/**
 * Ascending ranges, as the distance of each start and end from the number before it. The ranges
 * 10…12 and 15…16 are `10 2 3 1`. Unlike sequence numbers, most distances are short. An array would
 * take a line of the file for each.
 */
type Distances = string

export interface StoredRemovals {
  /** What a replay leaves out. */
  readonly omitted: Distances
  /** The messages that have given up their id in the deduplication window. */
  readonly freed: Distances
  /** The cancellations that a checkpoint may lack. */
  readonly unsaved: readonly UnsavedCancellation[]
}

export interface UnsavedCancellation {
  readonly sequence: number
  /** The channels in which the message was waiting. */
  readonly channels: readonly string[]
}

export function encodeRanges(ranges: Iterable<Range>): Distances {
  const distances: number[] = []
  let end = 0
  for (const [from, to] of ranges) {
    distances.push(from - end, to - from)
    end = to
  }
  return distances.join(' ')
}

export function decodeRanges(text: Distances): Range[] {
  const distances = numbersIn(text)
  const ranges: Range[] = []
  for (let i = 0, end = 0; i < distances.length; i += 2) {
    const from = end + distances[i]!
    end = from + distances[i + 1]!
    ranges.push([from, end])
  }
  return ranges
}

export function isStoredRemovals(value: unknown): value is StoredRemovals {
  const { omitted, freed, unsaved } = (value ?? {}) as Partial<StoredRemovals>
  return (
    isDistances(omitted) && isDistances(freed) && Array.isArray(unsaved) && unsaved.every(isUnsaved)
  )
}

function isDistances(value: unknown): boolean {
  if (typeof value !== 'string') return false
  const distances = numbersIn(value)
  return (
    distances.length % 2 === 0 &&
    distances.every((distance) => Number.isSafeInteger(distance) && distance >= 0)
  )
}

function numbersIn(text: Distances): number[] {
  return text === '' ? [] : text.split(' ').map(Number)
}

function isUnsaved(value: unknown): boolean {
  const { sequence, channels } = (value ?? {}) as Partial<UnsavedCancellation>
  return Number.isSafeInteger(sequence) && Array.isArray(channels)
}
