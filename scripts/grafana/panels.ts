// The panels of the Grafana dashboard for nsqd. `npm run docs` turns them into
// contrib/grafana/tsq-nsqd.json.

export interface Panel {
  /** Users' links to a panel contain its id, so never change or reuse one. Rows have ids too. */
  readonly id: number
  readonly title: string
  readonly description?: string
  /** Grafana's id of the unit. */
  readonly unit: 'none' | 'short' | 's' | 'bytes' | 'Bps' | 'cps' | 'ops' | 'percentunit'
  /** Whether values can be negative. Otherwise the axis begins at 0. */
  readonly isSigned?: boolean
  /** Each series' PromQL query, by its legend. */
  readonly series: Readonly<Record<string, string>>
}

export interface Row {
  readonly id: number
  readonly title: string
  /** The type of all its panels. */
  readonly type: 'stat' | 'timeseries'
  /** Laid out from left to right, in as many lines as they need. */
  readonly panels: readonly Panel[]
}

// Label matchers for the dashboard's variables.
const NODE = 'instance=~"$instance"'
const TOPIC = `${NODE},topic=~"$topic"`
const CHANNEL = `${TOPIC},channel=~"$channel"`

export const ROWS: readonly Row[] = [
  {
    id: 1,
    title: 'Overview',
    type: 'stat',
    panels: [
      {
        id: 2,
        title: 'Health',
        description: '1 while every log can be written, and auth servers respond',
        unit: 'none',
        series: {
          healthy: `min(nsqd_healthy{${NODE}})`,
          'disk space': `1 - max(nsqd_disk_full{${NODE}})`,
          auth: `1 - max(nsqd_auth_unavailable{${NODE}})`,
        },
      },
      {
        id: 3,
        title: 'Nodes',
        unit: 'none',
        series: { nodes: `count(nsqd_info{${NODE}})` },
      },
      {
        id: 4,
        title: 'Topics',
        unit: 'none',
        series: { topics: `sum(nsqd_topics{${NODE}})` },
      },
      {
        id: 5,
        title: 'Channels',
        unit: 'none',
        series: { channels: `sum(nsqd_channels{${NODE}})` },
      },
      {
        id: 6,
        title: 'Consumers',
        unit: 'none',
        series: { consumers: `sum(nsqd_clients{${NODE},role="consumer"})` },
      },
      {
        id: 7,
        title: 'Producers',
        unit: 'none',
        series: { producers: `sum(nsqd_clients{${NODE},role="producer"})` },
      },
      {
        id: 8,
        title: 'Waiting',
        unit: 'short',
        series: { messages: `sum(nsqd_channel_depth{${NODE}}) + sum(nsqd_topic_depth{${NODE}})` },
      },
      {
        id: 9,
        title: 'On disk',
        unit: 'bytes',
        series: { bytes: `sum(nsqd_topic_disk_bytes{${NODE}})` },
      },
    ],
  },
  {
    id: 10,
    title: 'Messages',
    type: 'timeseries',
    panels: [
      {
        id: 11,
        title: 'Published',
        unit: 'cps',
        series: {
          '{{topic}}': `sum by (topic) (rate(nsqd_topic_messages_total{${TOPIC}}[$__rate_interval]))`,
        },
      },
      {
        id: 12,
        title: 'Published bytes',
        unit: 'Bps',
        series: {
          '{{topic}}': `sum by (topic) (rate(nsqd_topic_message_bytes_total{${TOPIC}}[$__rate_interval]))`,
        },
      },
      {
        id: 13,
        title: 'Received by channels',
        unit: 'cps',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_messages_total{${CHANNEL}}[$__rate_interval]))`,
        },
      },
      {
        id: 14,
        title: 'Waiting in channels',
        unit: 'short',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (nsqd_channel_depth{${CHANNEL}})`,
        },
      },
      {
        id: 15,
        title: 'Waiting in topics',
        description: 'Messages that no channel has been given: the topic has none, or is paused.',
        unit: 'short',
        series: { '{{topic}}': `sum by (topic) (nsqd_topic_depth{${TOPIC}})` },
      },
      {
        id: 16,
        title: 'Waiting on disk only',
        unit: 'short',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (nsqd_channel_backend_depth{${CHANNEL}})`,
          '{{topic}}': `sum by (topic) (nsqd_topic_backend_depth{${TOPIC}})`,
        },
      },
      {
        id: 17,
        title: 'In flight',
        unit: 'short',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (nsqd_channel_in_flight{${CHANNEL}})`,
        },
      },
      {
        id: 18,
        title: 'Deferred',
        unit: 'short',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (nsqd_channel_deferred{${CHANNEL}})`,
        },
      },
      {
        id: 19,
        title: 'Consumers',
        unit: 'none',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (nsqd_channel_clients{${CHANNEL}})`,
        },
      },
      {
        id: 20,
        title: 'Requeued and timed out',
        unit: 'cps',
        series: {
          'requeued {{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_requeues_total{${CHANNEL}}[$__rate_interval]))`,
          'timed out {{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_timeouts_total{${CHANNEL}}[$__rate_interval]))`,
        },
      },
      {
        id: 21,
        title: 'Dropped, expired and dead-lettered',
        unit: 'cps',
        series: {
          'dropped {{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_dropped_total{${CHANNEL}}[$__rate_interval]))`,
          'expired {{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_expired_total{${CHANNEL}}[$__rate_interval]))`,
          'died {{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_dead_total{${CHANNEL}}[$__rate_interval]))`,
        },
      },
      {
        id: 22,
        title: 'Paused',
        unit: 'none',
        series: {
          '{{topic}}': `sum by (topic) (nsqd_topic_paused{${TOPIC}})`,
          '{{topic}} / {{channel}}': `sum by (topic, channel) (nsqd_channel_paused{${CHANNEL}})`,
        },
      },
      {
        id: 23,
        title: 'Oldest waiting message',
        unit: 's',
        series: {
          '{{topic}} / {{channel}}': `max by (topic, channel) (nsqd_channel_oldest_message_age_seconds{${CHANNEL}})`,
          '{{topic}}': `max by (topic) (nsqd_topic_oldest_message_age_seconds{${TOPIC}})`,
        },
      },
      {
        id: 24,
        title: 'Time to drain',
        unit: 's',
        series: {
          '{{topic}} / {{channel}}': `max by (topic, channel) (nsqd_channel_drain_seconds{${CHANNEL}})`,
        },
      },
      {
        id: 25,
        title: 'Finished',
        unit: 'cps',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_finished_total{${CHANNEL}}[$__rate_interval]))`,
        },
      },
    ],
  },
  {
    id: 26,
    title: 'Latency',
    type: 'timeseries',
    panels: [
      {
        id: 27,
        title: 'Publish to FIN, median',
        description: 'Kept while --e2e-processing-latency-percentile is set.',
        unit: 's',
        series: {
          '{{topic}} / {{channel}}': `histogram_quantile(0.5, sum by (topic, channel, le) (rate(nsqd_channel_e2e_latency_seconds_bucket{${CHANNEL}}[$__rate_interval])))`,
        },
      },
      {
        id: 28,
        title: 'Publish to FIN, 99 %',
        description: 'Kept while --e2e-processing-latency-percentile is set.',
        unit: 's',
        series: {
          '{{topic}} / {{channel}}': `histogram_quantile(0.99, sum by (topic, channel, le) (rate(nsqd_channel_e2e_latency_seconds_bucket{${CHANNEL}}[$__rate_interval])))`,
        },
      },
      {
        id: 29,
        title: 'Publish to FIN, mean',
        unit: 's',
        series: {
          '{{topic}} / {{channel}}': `sum by (topic, channel) (rate(nsqd_channel_e2e_latency_seconds_sum{${CHANNEL}}[$__rate_interval])) / sum by (topic, channel) (rate(nsqd_channel_e2e_latency_seconds_count{${CHANNEL}}[$__rate_interval]))`,
        },
      },
    ],
  },
  {
    id: 30,
    title: 'Log',
    type: 'timeseries',
    panels: [
      {
        id: 31,
        title: 'Commits and syncs',
        unit: 'ops',
        series: {
          'commits {{instance}}': `sum by (instance) (rate(nsqd_log_commits_total{${NODE}}[$__rate_interval]))`,
          'syncs {{instance}}': `sum by (instance) (rate(nsqd_log_syncs_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 32,
        title: 'Write and sync, 99 %',
        unit: 's',
        series: {
          'write {{instance}}': `histogram_quantile(0.99, sum by (instance, le) (rate(nsqd_log_write_seconds_bucket{${NODE}}[$__rate_interval])))`,
          'sync {{instance}}': `histogram_quantile(0.99, sum by (instance, le) (rate(nsqd_log_sync_seconds_bucket{${NODE}}[$__rate_interval])))`,
        },
      },
      {
        id: 33,
        title: 'Failures',
        unit: 'ops',
        series: {
          '{{operation}} {{instance}}': `sum by (instance, operation) (rate(nsqd_log_failures_total{${NODE}}[$__rate_interval]))`,
          'lost messages {{instance}}': `sum by (instance) (rate(nsqd_log_lost_messages_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 58,
        title: 'Failing files',
        unit: 'none',
        series: {
          'unreadable {{instance}}': `max by (instance) (nsqd_log_unreadable_segments{${NODE}})`,
          'unsaved {{instance}}': `max by (instance) (nsqd_unsaved_files{${NODE}})`,
        },
      },
      {
        id: 59,
        title: 'Wait for the disk',
        unit: 's',
        series: { '{{instance}}': `max by (instance) (nsqd_log_stalled_seconds{${NODE}})` },
      },
      {
        id: 60,
        title: 'Lost log lines',
        unit: 'ops',
        series: {
          '{{instance}}': `sum by (instance) (rate(process_log_lines_lost_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 34,
        title: 'Bytes on disk',
        unit: 'bytes',
        series: { '{{topic}}': `sum by (topic) (nsqd_topic_disk_bytes{${TOPIC}})` },
      },
      {
        id: 35,
        title: 'Segments',
        unit: 'none',
        series: { '{{topic}}': `sum by (topic) (nsqd_topic_segments{${TOPIC}})` },
      },
      {
        id: 36,
        title: 'Tail memory',
        unit: 'bytes',
        series: { '{{topic}}': `sum by (topic) (nsqd_topic_tail_bytes{${TOPIC}})` },
      },
      {
        id: 53,
        title: 'Compactions',
        unit: 'ops',
        series: {
          '{{instance}}': `sum by (instance) (rate(nsqd_log_compactions_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 54,
        title: 'Reclaimed by compaction',
        unit: 'Bps',
        series: {
          '{{instance}}': `sum by (instance) (rate(nsqd_log_reclaimed_bytes_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 55,
        title: 'HTTP publishes by parser',
        unit: 'ops',
        series: {
          '{{parser}}': `sum by (parser) (rate(nsqd_http_publish_requests_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 70,
        title: 'Waiting HTTP receives',
        unit: 'short',
        series: { '{{instance}}': `nsqd_http_waiting_receives{${NODE}}` },
      },
      {
        id: 71,
        title: 'Tokens of HTTP consumers by outcome',
        unit: 'ops',
        series: {
          '{{outcome}}': `sum by (outcome) (rate(nsqd_http_tokens_total{${NODE}}[$__rate_interval]))`,
        },
      },
    ],
  },
  {
    id: 37,
    title: 'Process',
    type: 'timeseries',
    panels: [
      {
        id: 38,
        title: 'Event loop delay',
        unit: 's',
        series: {
          '99 % {{instance}}': `histogram_quantile(0.99, sum by (instance, le) (rate(nsqd_event_loop_delay_seconds_bucket{${NODE}}[$__rate_interval])))`,
        },
      },
      {
        id: 39,
        title: 'Event loop and CPU',
        unit: 'percentunit',
        series: {
          'event loop {{instance}}': `rate(nsqd_event_loop_busy_seconds_total{${NODE}}[$__rate_interval])`,
          'CPU {{instance}}': `rate(process_cpu_seconds_total{${NODE},job=~"$job"}[$__rate_interval])`,
        },
      },
      {
        id: 40,
        title: 'Memory',
        unit: 'bytes',
        series: {
          'resident {{instance}}': `process_resident_memory_bytes{${NODE},job=~"$job"}`,
          'heap {{instance}}': `nodejs_heap_size_used_bytes{${NODE},job=~"$job"}`,
        },
      },
      {
        id: 41,
        title: 'Garbage collections',
        unit: 'ops',
        series: { '{{instance}}': `rate(nsqd_gc_runs_total{${NODE}}[$__rate_interval])` },
      },
      {
        id: 42,
        title: 'Uptime',
        unit: 's',
        series: { '{{instance}}': `time() - process_start_time_seconds{${NODE},job=~"$job"}` },
      },
      {
        id: 43,
        title: 'Free disk space',
        unit: 'bytes',
        series: {
          '{{instance}} free': `min by (instance) (nsqd_disk_free_bytes{${NODE}})`,
          '{{instance}} size': `max by (instance) (nsqd_disk_size_bytes{${NODE}})`,
          '{{instance}} reserve': `max by (instance) (nsqd_disk_reserve_bytes{${NODE}})`,
        },
      },
      {
        id: 57,
        title: 'Clock difference',
        description: 'How far each clock is ahead of that of Prometheus.',
        unit: 's',
        isSigned: true,
        series: {
          '{{instance}}': `nsqd_time_seconds{${NODE}} - timestamp(nsqd_time_seconds{${NODE}})`,
        },
      },
    ],
  },
  {
    id: 44,
    title: 'Replicated topics (nsqds with --replicate-to)',
    type: 'timeseries',
    panels: [
      {
        id: 45,
        title: 'Quorum',
        unit: 'none',
        series: {
          '{{instance}} has it': `min by (instance) (nsqd_replication_up{${NODE}})`,
          'available replicas of {{instance}}': `min by (instance) (nsqd_replication_available_replicas{${NODE}})`,
          '{{instance}} NATS full': `max by (instance) (nsqd_replication_full{${NODE}})`,
        },
      },
      {
        id: 46,
        title: 'Acknowledged by the quorum, 99 %',
        unit: 's',
        series: {
          '{{instance}}': `histogram_quantile(0.99, sum by (instance, le) (rate(nsqd_replication_ack_seconds_bucket{${NODE}}[$__rate_interval])))`,
        },
      },
      {
        id: 47,
        title: 'Records, refused publishes',
        unit: 'ops',
        series: {
          '{{instance}} records': `sum by (instance) (rate(nsqd_replication_records_total{${NODE}}[$__rate_interval]))`,
          '{{instance}} refused': `sum by (instance) (rate(nsqd_replication_refused_total{${NODE}}[$__rate_interval]))`,
          '{{instance}} records lost by NATS': `sum by (instance) (rate(nsqd_replication_lost_records_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 48,
        title: 'Bytes replicated',
        unit: 'Bps',
        series: {
          '{{instance}}': `sum by (instance) (rate(nsqd_replication_bytes_total{${NODE}}[$__rate_interval]))`,
          '{{instance}} copied forward': `sum by (instance) (rate(nsqd_replication_copied_forward_bytes_total{${NODE}}[$__rate_interval]))`,
        },
      },
      {
        id: 49,
        title: 'Unreplicated bytes',
        unit: 'bytes',
        series: {
          '{{instance}} under way': `sum by (instance) (nsqd_replication_waiting_bytes{${NODE}})`,
          '{{instance}} old ones': `sum by (instance) (nsqd_replication_without_copy_bytes{${NODE}})`,
        },
      },
      {
        id: 50,
        title: 'Size in NATS',
        unit: 'bytes',
        series: { '{{instance}}': `sum by (instance) (nsqd_replication_home_bytes{${NODE}})` },
      },
      {
        id: 51,
        title: 'Failed moves',
        description: 'Topics and streams that cannot move to their leader. `tsq status` says why.',
        unit: 'none',
        series: { '{{instance}}': `sum by (instance) (nsqd_replication_unmoved{${NODE}})` },
      },
      {
        id: 56,
        title: 'Stranded copies of shards',
        description: 'Folders with the last copy of a shard that NATS has lost.',
        unit: 'short',
        series: { '{{instance}}': `sum by (instance) (nsqd_replication_stranded_copies{${NODE}})` },
      },
    ],
  },
]
