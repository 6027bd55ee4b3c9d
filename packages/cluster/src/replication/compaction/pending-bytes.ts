// How many bytes of a range of messages are pending.
//
// The index knows only the size of the whole range, and a few small pending messages may lie between large finished ones, or the
// reverse. So a range that is partly consumed is measured once, by reading it from the local log. Reading it in every round would be too
// slow. Instead the measurement keeps a sample of the pending messages, weighted by size, and later rounds scale it by the share of the
// sample that is still pending. When that has fallen to half, the range is measured again.

import { BATCH_HEADER_BYTES, type Steps } from '@tsq/broker'
import { frameBytesAt } from '@tsq/protocol'

import { ENTRY_HEADER_BYTES } from '../record/record.ts'
import { firstPending, pendingRuns } from './pending-runs.ts'
import type { SourceTopic } from '../stream/source.ts'
import type { Messages } from '../stream/stream-index.ts'

const SAMPLE_SIZE = 32
/** About how much is read in one step. */
const STEP = { bytes: 256 * 1024, messages: 2_048 }

interface Measurement {
  /** What copying the pending messages would write. */
  readonly bytes: number
  /** Sequence numbers. A message occurs in proportion to its size. */
  readonly sample: readonly number[]
}

const measurements = new WeakMap<Messages, Measurement>()

/** 0 only if nothing is pending. */
export function* pendingBytes(range: Messages, topic: SourceTopic): Steps<number> {
  const { from, to, bytes } = range
  if (!topic.hasPending(from, to)) return 0
  if (from >= topic.pendingFrom || to - from === 1) return bytes
  let measurement = measurements.get(range)
  let share = measurement === undefined ? 0 : pendingShare(measurement, topic)
  if (share <= 1 / 2) {
    measurement = yield* measure(range, topic)
    measurements.set(range, measurement)
    share = 1
  }
  // Pending messages that the local disk has lost were not measured.
  return Math.max(Math.min(measurement!.bytes * share, bytes), 1)
}

function pendingShare({ sample }: Measurement, topic: SourceTopic): number {
  if (sample.length === 0) return 1
  return sample.filter((at) => topic.hasPending(at, at + 1)).length / sample.length
}

function* measure({ from, to, bytes }: Messages, topic: SourceTopic): Steps<Measurement> {
  const step = Math.min(Math.ceil((STEP.bytes * (to - from)) / bytes), STEP.messages)
  const sequences: number[] = []
  /** For each of them, the total up to and including it. */
  const totals: number[] = []
  let total = 0
  for (let at = firstPending(topic, from, to); at < to;) {
    const end = Math.min(at + step, to)
    for (const batch of topic.batches(at, end)) {
      for (const run of pendingRuns(topic, batch)) {
        total += ENTRY_HEADER_BYTES + BATCH_HEADER_BYTES
        for (let offset = run.start, sequence = run.from; offset < run.end; sequence++) {
          const frameBytes = frameBytesAt(batch, offset)
          offset += frameBytes
          sequences.push(sequence)
          totals.push((total += frameBytes))
        }
      }
    }
    yield
    at = firstPending(topic, end, to)
  }
  const sample: number[] = []
  if (total === 0) return { bytes: 0, sample }
  for (let part = 0, i = 0; part < SAMPLE_SIZE; part++) {
    const position = ((part + jitter(from + part)) / SAMPLE_SIZE) * total
    while (totals[i]! < position) i += 1
    sample.push(sequences[i]!)
  }
  return { bytes: total, sample }
}

/** A hash in [0, 1). Evenly spaced samples could fall in step with a pattern in the traffic. */
function jitter(seed: number): number {
  const mixed = Math.imul(seed ^ (seed >>> 15), 0x9e3779b1)
  return (Math.imul(mixed ^ (mixed >>> 13), 0x85ebca6b) >>> 0) / 2 ** 32
}
