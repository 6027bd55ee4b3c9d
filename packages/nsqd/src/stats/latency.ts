import { type Channel, Histogram } from '@tsq/broker'
import type { LatencySnapshot } from '@tsq/admin/stats'

const NO_LATENCY: LatencySnapshot = { count: 0, percentiles: null }

/** Merges the latencies of one channel, or of all channels of a topic. */
export function latencySnapshot(
  channels: Iterable<Channel>,
  quantiles: readonly number[],
): LatencySnapshot {
  if (quantiles.length === 0) return NO_LATENCY
  const merged = new Histogram()
  let isKept = false
  for (const { latency } of channels) {
    if (latency === undefined) continue
    isKept = true
    merged.add(latency.recent())
  }
  // For a topic without channels nsqd shows the same as without percentiles.
  if (!isKept) return NO_LATENCY
  return {
    count: merged.count,
    percentiles: quantiles.map((quantile) => ({ quantile, value: merged.quantileNs(quantile) })),
  }
}

/** The end of a topic's or channel's line in the text form of `/stats`. */
export function latencyText({ percentiles }: LatencySnapshot): string {
  return (percentiles ?? []).map(({ value }) => durationText(value)).join(', ')
}

function durationText(ns: number): string {
  if (ns > 1e9) return `${(ns / 1e9).toFixed(1)}s`
  if (ns > 1e6) return `${(ns / 1e6).toFixed(1)}ms`
  if (ns > 1e3) return `${(ns / 1e3).toFixed(1)}us`
  return `${ns.toFixed(1)}ns`
}
