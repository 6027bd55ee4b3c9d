// Computes rates from counters that reset when nsqd restarts.

/** How much a counter has grown. If it is smaller than before, it has restarted from zero. */
export function growth(now: number, before: number): number {
  return now >= before ? now - before : now
}

/** What a node reports about a channel, as far as rates need it. */
export interface ChannelCounts {
  readonly messages: number
  readonly depth: number
  readonly inFlight: number
  readonly deferred: number
  readonly requeued: number
  readonly timedOut: number
}

/** A channel's counter deltas between two samples of a node. */
interface ChannelGrowth {
  readonly deliver: number
  readonly finish: number
  readonly requeue: number
  readonly timeout: number
}

/**
 * nsqd counts neither deliveries nor FINs of a channel, so they are computed. Every message that arrived is
 * waiting, deferred, in flight or finished. Every delivery ends as a FIN, a requeue or a timeout, or is still in
 * flight. Messages that were emptied or sampled away count as finished.
 *
 * @param before undefined for a new channel, and after a restart of its nsqd.
 */
export function channelGrowth(
  now: ChannelCounts,
  before: ChannelCounts | undefined,
): ChannelGrowth {
  if (before === undefined || now.messages < before.messages) return NO_GROWTH
  const finish = Math.max(0, finished(now) - finished(before))
  const requeue = growth(now.requeued, before.requeued)
  const timeout = growth(now.timedOut, before.timedOut)
  const deliver = Math.max(0, finish + requeue + timeout + now.inFlight - before.inFlight)
  return { deliver, finish, requeue, timeout }
}

const NO_GROWTH: ChannelGrowth = { deliver: 0, finish: 0, requeue: 0, timeout: 0 }

/** Offset by the backlog at nsqd's start, so only its growth is meaningful. */
function finished({ messages, depth, inFlight, deferred }: ChannelCounts): number {
  return messages - depth - inFlight - deferred
}
