import type { Steps } from '@tsq/broker'
import type { FlowSnapshot } from '@tsq/admin/stats'
import type { Metrics, MetricSample } from '@tsq/daemon'

import type { MetricsHost } from './metrics-host.ts'

const OTHER = '(other)'

/** The `flow` of `/stats`. A series exists only while there is something to report. Returns what must run before each scrape. */
export function flowMetrics(metrics: Metrics, nsqd: MetricsHost): () => Steps<void> {
  let flows: readonly FlowSnapshot[] = []
  const reader =
    (merge: Merge, samplesOf: (flow: FlowSnapshot) => MetricSample[], lastLabel?: string) =>
    (): MetricSample[] =>
      bounded(flows.flatMap(samplesOf), nsqd.options.metricsMaxSeries, merge, lastLabel)
  metrics.counter({
    name: 'nsqd_topic_refused_publishes_total',
    help: 'publish requests refused; the series ends an hour after the last refusal',
    labelNames: ['topic', 'reason'],
    read: reader(
      (a, b) => a + b,
      ({ topic_name: topic, refusals = [] }) =>
        refusals.map(({ reason }) => [[topic, reason], nsqd.flow.refusals.totalOf(topic, reason)]),
    ),
  })
  metrics.gauge({
    name: 'nsqd_topic_last_refusal_age_seconds',
    help: 'time since a publish was last refused; the series ends after an hour',
    labelNames: ['topic', 'reason'],
    read: reader(Math.min, ({ topic_name: topic, refusals = [] }) =>
      refusals.map((one) => [[topic, one.reason], one.last_age_ms / 1_000]),
    ),
  })
  metrics.gauge({
    name: 'nsqd_channel_stalled_seconds',
    help: 'how long delivery has been stalled, reported from 10 s on; an empty channel label means that the messages wait in the topic',
    labelNames: ['topic', 'channel', 'reason'],
    read: reader(Math.max, ({ topic_name: topic, stalls = [] }) =>
      stalls.map((one) => [[topic, one.channel, one.reason], one.stalled_ms / 1_000]),
    ),
  })
  metrics.gauge({
    name: 'nsqd_channel_alert_after_seconds',
    help: 'the setting alert_after, where it is set; +Inf for never. An empty channel label stands for a topic without channels',
    labelNames: ['topic', 'channel'],
    read: reader(
      Math.min,
      ({ topic_name: topic, waits = [] }) =>
        waits.map((one) => [[topic, one.channel], (one.limit_ms ?? Infinity) / 1_000]),
      OTHER,
    ),
  })
  metrics.gauge({
    name: 'nsqd_channel_overdue_seconds',
    help: 'how much longer than alert_after a message has waited; the series exists only meanwhile',
    labelNames: ['topic', 'channel'],
    read: reader(
      Math.max,
      ({ topic_name: topic, waits = [] }) =>
        waits.flatMap(
          ({ channel, limit_ms: limitMs = Infinity, waited_ms: ms = 0 }): MetricSample[] =>
            ms > limitMs ? [[[topic, channel], (ms - limitMs) / 1_000]] : [],
        ),
      OTHER,
    ),
  })
  metrics.gauge({
    name: 'nsqd_last_discard_age_seconds',
    help: 'time since messages were last dropped, expired or lost',
    labelNames: ['topic', 'channel', 'reason'],
    read: reader(Math.min, ({ topic_name: topic, discards = [] }) =>
      discards.map((one) => [[topic, one.channel, one.reason], one.last_age_ms / 1_000]),
    ),
  })
  metrics.gauge({
    name: 'nsqd_pointer_unmatched',
    help: '1 while the JSON pointer of a setting matches none of the newest messages',
    labelNames: ['topic', 'channel', 'setting'],
    read: reader(Math.max, ({ topic_name: topic, unmatched_pointers: pointers = [] }) =>
      pointers.map((one) => [[topic, one.channel, one.setting], 1]),
    ),
  })
  return function* refresh() {
    const found: FlowSnapshot[] = []
    for (const flow of nsqd.flow.snapshots()) {
      if (flow !== undefined) found.push(flow)
      yield
    }
    flows = found
  }
}

type Merge = (a: number, b: number) => number

/** Merges the samples beyond the limit by their last label, or all into one if `lastLabel` replaces it. */
function bounded(
  samples: readonly MetricSample[],
  limit: number,
  merge: Merge,
  lastLabel?: string,
): MetricSample[] {
  const series = new Map<string, MetricSample>()
  for (const [i, [own, value]] of samples.entries()) {
    const labels = i < limit ? own : [...own.slice(1).map(() => OTHER), lastLabel ?? own.at(-1)!]
    const key = labels.join(' ')
    const other = series.get(key)
    series.set(key, [labels, other === undefined ? value : merge(other[1], value)])
  }
  return [...series.values()]
}
