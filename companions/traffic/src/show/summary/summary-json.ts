// The summary as JSON: everything that the tables show, and the histograms.

import { findingsIn } from '../../measure/findings.ts'
import type { Durations } from '../../measure/durations.ts'
import type { Traffic } from '../../measure/traffic.ts'
import { accountJson } from '../../pipeline/account-report.ts'
import { safeJson } from '../safe-text.ts'
import { channelsOf, clientsOf, topicsOf } from './traffic-tables.ts'
import { nanoseconds } from '../units.ts'
import type { Totals } from '../view.ts'

/** As in event lines, durations are in nanoseconds and `t` is a string. */
export function summaryJson(traffic: Traffic, totals: Totals): string {
  const json = JSON.stringify({
    t: Number.isNaN(traffic.firstAt) ? undefined : `${traffic.firstAt}000`,
    span_ns: nanoseconds(traffic.lastAt - traffic.firstAt),
    packets: totals.packets,
    bytes: totals.bytes,
    lost_packets: totals.lost,
    connections: traffic.connections,
    missing_bytes: traffic.missingBytes,
    skipped_bytes: traffic.skippedBytes,
    topics: topicsOf(traffic).map(({ okLatency, ...one }) => ({
      ...one,
      ok: durations(okLatency),
    })),
    channels: channelsOf(traffic).map((one) => ({
      topic: one.topic,
      channel: one.channel,
      delivered: one.delivered,
      again: one.redelivered,
      finished: one.finished,
      requeued: one.requeued,
      touched: one.touched,
      timed_out: one.timedOut,
      bytes: one.bytes,
      most_in_flight: one.maxInFlight,
      ready: one.ready.shares(),
      fin: durations(one.finish),
      age: durations(one.age),
    })),
    clients: clientsOf(traffic).map((one) => ({
      client_id: one.name,
      host: one.host,
      connections: one.connections,
      published: one.published,
      delivered: one.delivered,
      timed_out: one.timedOut,
      errors: one.errors,
      fin_mean_ns: nanoseconds(one.finishSum / one.finishes),
      fin_max_ns: one.finishes > 0 ? nanoseconds(one.finishMax) : undefined,
      slowest_heartbeat_ns: nanoseconds(one.slowestHeartbeat),
    })),
    errors: [...traffic.errors.values()],
    most_attempts: traffic.topRedeliveries.list,
    findings: findingsIn(traffic),
    account: totals.account && accountJson(totals.account),
  })
  return safeJson(json)
}

function durations(histogram: Durations) {
  return {
    count: histogram.count,
    p50_ns: nanoseconds(histogram.quantile(0.5)),
    p90_ns: nanoseconds(histogram.quantile(0.9)),
    p99_ns: nanoseconds(histogram.quantile(0.99)),
    max_ns: histogram.count === 0 ? undefined : nanoseconds(histogram.max),
    /** Upper bound and count of each cell. */
    cells: histogram.cells(),
  }
}
