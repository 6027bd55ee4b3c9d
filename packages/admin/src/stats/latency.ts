// End-to-end latency, which nsqd measures when it is configured to.

import type { LatencySnapshot } from '../responses/stats/index.ts'

/** One quantile; every time in nanoseconds. */
export interface Percentile {
  readonly quantile: number
  readonly min: number
  readonly max: number
  /** Mean of the nodes' values, weighted by how many messages each has seen. */
  readonly average: number
  readonly count: number
  /** The value of a single node; absent where several were merged. */
  readonly value?: number
}

/** `percentiles` is null where nsqd doesn't measure. */
export interface Latency {
  readonly count: number
  readonly percentiles: readonly Percentile[] | null
  readonly topic: string
  readonly channel: string
  readonly host: string
}

/** One node's latency. */
export function latencyOf({ count, percentiles }: LatencySnapshot): Latency {
  const all = (percentiles ?? []).map(({ quantile, value }) => ({
    quantile,
    min: value,
    max: value,
    average: value,
    count,
    value,
  }))
  return { count, percentiles: all.length === 0 ? null : all, topic: '', channel: '', host: '' }
}

/** Merges the latencies of several nodes. Nodes that do not measure add nothing. */
export function mergeLatencies(
  latencies: readonly Latency[],
  topic: string,
  channel: string,
): Latency {
  const merged = new Map<number, Percentile>()
  let count = 0
  for (const latency of latencies) {
    count += latency.count
    for (const one of latency.percentiles ?? []) {
      merged.set(one.quantile, mergePercentiles(merged.get(one.quantile), one))
    }
  }
  const percentiles = merged.size === 0 ? null : [...merged.values()]
  return { count, percentiles, topic, channel, host: '*' }
}

function mergePercentiles(into: Percentile | undefined, one: Percentile): Percentile {
  const { quantile, min, max, average, count } = one
  if (into === undefined) return { quantile, min, max, average, count }
  const total = into.count + count
  return {
    quantile,
    min: Math.min(into.min, min),
    max: Math.max(into.max, max),
    average: total === 0 ? 0 : (into.average * into.count + average * count) / total,
    count: total,
  }
}
