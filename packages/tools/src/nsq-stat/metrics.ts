import type { ChannelStats } from '@tsq/admin'

/** The state of a channel, and its rates since the previous poll. */
export interface Metrics {
  /** Messages published per second. */
  readonly ingress: number
  /** Messages finished per second. */
  readonly egress: number
  readonly now: ChannelStats
  readonly newRequeues: number
  readonly newTimeouts: number
}

/** @param intervalMs the time between the two polls. */
export function metricsOf(before: ChannelStats, now: ChannelStats, intervalMs: number): Metrics {
  const messages = now.message_count - before.message_count
  const depth = now.depth - before.depth
  const perSecond = (count: number): number => Math.trunc((count / intervalMs) * 1_000)
  return {
    ingress: perSecond(messages),
    egress: perSecond(messages - depth),
    now,
    newRequeues: now.requeue_count - before.requeue_count,
    newTimeouts: now.timeout_count - before.timeout_count,
  }
}

/**
 * The metrics of each node between two polls. A node that was missing from the previous poll has
 * zero rates.
 */
export function metricsOfNodes(
  before: ChannelStats,
  now: ChannelStats,
  intervalMs: number,
): Metrics[] {
  const earlier = new Map((before.nodes ?? []).map((node) => [node.node, node]))
  return (now.nodes ?? []).map((node) =>
    metricsOf(earlier.get(node.node) ?? node, node, intervalMs),
  )
}
