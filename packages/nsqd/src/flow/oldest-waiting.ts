import type { ChannelView } from '@tsq/broker'

/** How many requeued messages, or deferred ones before the first fresh one, are searched for the oldest. */
const MAX_SCANNED = 1_000
/** This many deferred messages in a row count as one. */
const RUN_LENGTH = 256

/** The sequence number of a channel's oldest waiting message; undefined if finding it would take long. */
export function oldestWaiting({
  window,
  redelivery,
  deferral: { ahead },
  held,
  log,
  releasedSequence,
}: ChannelView): number | undefined {
  const requeued = Math.min(redelivery.least(MAX_SCANNED), held.oldest)
  let fresh = log.holes.skip(window.cursor)
  for (let i = 0; fresh < releasedSequence; i++) {
    // The cursor also skips cancellations, and messages for other channels.
    if (window.stragglers.find(fresh) === -1 && !ahead.has(fresh)) return Math.min(fresh, requeued)
    if (i === MAX_SCANNED) break
    const isRun = ahead.countIn(fresh, fresh + RUN_LENGTH) === RUN_LENGTH
    fresh = log.holes.skip(fresh + (isRun ? RUN_LENGTH : 1))
  }
  return requeued === Infinity ? undefined : requeued
}
