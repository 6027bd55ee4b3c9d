// Finds the pending messages among finished ones.

import { BATCH_HEADER_BYTES, emptyBatchHeader, readBatchHeader } from '@tsq/broker'
import { frameBytesAt } from '@tsq/protocol'

import type { SourceTopic } from '../stream/source.ts'

/** Consecutive pending messages of a batch: their sequence numbers, and where their frames are. Both ends are exclusive. */
export interface PendingRun {
  readonly from: number
  readonly to: number
  readonly start: number
  readonly end: number
}

export function* pendingRuns(topic: SourceTopic, batch: Buffer): Iterable<PendingRun> {
  const header = emptyBatchHeader()
  readBatchHeader(batch, 0, header)
  const last = header.firstSequence + header.count
  let sequence = header.firstSequence
  let offset = BATCH_HEADER_BYTES
  for (let from = firstPending(topic, sequence, last); from < last;) {
    for (; sequence < from; sequence++) offset += frameBytesAt(batch, offset)
    const start = offset
    do offset += frameBytesAt(batch, offset)
    while (++sequence < last && topic.hasPending(sequence, sequence + 1))
    yield { from, to: sequence, start, end: offset }
    from = firstPending(topic, sequence, last)
  }
}

/** The first message from `from` on that is pending, or `to`. */
export function firstPending(topic: SourceTopic, from: number, to: number): number {
  if (from === to || !topic.hasPending(from, to)) return to
  let first = from
  let end = to
  while (end - first > 1) {
    const middle = Math.floor((first + end) / 2)
    if (topic.hasPending(first, middle)) end = middle
    else first = middle
  }
  return first
}
