import {
  boolean,
  duration,
  floatList,
  integer,
  type Option,
  serverAddress,
  size,
  text,
} from '@tsq/daemon'

const GROUP = 'Statistics'
/** The largest payload of a UDP packet. */
const MAX_PACKET_BYTES = 65_507

/** The options for statsd, Prometheus, latency percentiles and the debug routes. */
export const statisticsOptions = {
  statsdAddress: serverAddress({
    flag: 'statsd-address',
    use: { protocol: 'tcp', usualPort: 8125 },
    default: '',
    group: GROUP,
    doc: 'UDP host:port of a statsd server to push metrics to; empty to disable',
  }),
  statsdIntervalMs: duration({
    flag: 'statsd-interval',
    default: 60_000,
    min: 100,
    group: GROUP,
    doc: 'interval between pushes to statsd',
  }),
  statsdMemStats: boolean({
    flag: 'statsd-mem-stats',
    default: true,
    group: GROUP,
    doc: 'include memory and garbage collection metrics',
  }),
  statsdPrefix: text({
    flag: 'statsd-prefix',
    default: 'nsq.%s',
    group: GROUP,
    doc: 'prefix of metric names; %s is replaced by the broadcast address and HTTP port',
  }),
  statsdUdpPacketSize: size({
    flag: 'statsd-udp-packet-size',
    default: 508,
    min: 1,
    max: MAX_PACKET_BYTES,
    group: GROUP,
    doc: 'maximum size of a statsd packet; a longer line is sent in its own packet',
  }),
  statsdExcludeEphemeral: boolean({
    flag: 'statsd-exclude-ephemeral',
    default: false,
    group: GROUP,
    doc: 'omit metrics of ephemeral topics and channels',
  }),
  debugEndpoints: boolean({
    flag: 'debug-endpoints',
    default: false,
    group: GROUP,
    doc: 'enable the /debug endpoints, listed at /debug/pprof/; heap snapshots may contain message bodies',
  }),
  metricsMaxSeries: integer({
    flag: 'metrics-max-series',
    default: 500,
    min: 0,
    max: 100_000,
    group: GROUP,
    doc: 'maximum number of topics, and of channels, with their own series in /metrics; the rest are aggregated',
  }),
  e2eLatencyPercentiles: descending(
    floatList({
      flag: 'e2e-processing-latency-percentile',
      key: 'e2e_processing_latency_percentiles',
      group: GROUP,
      doc: 'percentile, in (0, 1], of the publish-to-FIN latency to report; may be comma-separated',
    }),
  ),
  e2eLatencyWindowMs: duration({
    flag: 'e2e-processing-latency-window-time',
    default: 600_000,
    min: 1,
    group: GROUP,
    doc: 'time window for the latency percentiles',
  }),
}

/** Validates the values beyond their types. Returns one message per problem. */
export function statisticsRules(options: {
  readonly e2eLatencyPercentiles: readonly number[]
}): string[] {
  return options.e2eLatencyPercentiles
    .filter((percentile) => !(percentile > 0 && percentile <= 1))
    .map((percentile) => `invalid E2E processing latency percentile: ${percentile}`)
}

/** Sorts the list in descending order when it comes from flags, as nsqd does; from a file it stays as written. */
function descending(option: Option<readonly number[]>): Option<readonly number[]> {
  return {
    ...option,
    parse: (value) => sorted(option.parse(value)),
    append: (earlier, later) => sorted([...earlier, ...later]),
  }
}

function sorted(values: readonly number[]): number[] {
  return values.toSorted((a, b) => b - a)
}
