import type { ReplicationView } from '@tsq/cluster'
import type { NatsServerSnapshot } from '@tsq/admin/stats'
import type { Metrics, MetricSample } from '@tsq/daemon'

/** What could not be checked has no series. */
export function natsMetrics(metrics: Metrics, view: Pick<ReplicationView, 'nats'>): void {
  function gauge(
    name: string,
    help: string,
    read: (server: NatsServerSnapshot) => number | boolean | undefined,
  ): void {
    const samples = (): MetricSample[] =>
      (view.nats?.servers ?? []).flatMap((server): MetricSample[] => {
        const value = read(server)
        return value === undefined ? [] : [[[server.name], Number(value)]]
      })
    metrics.gauge({ name, help, labelNames: ['server'], read: samples })
  }
  gauge(
    'nsqd_nats_version_supported',
    '1 if a NATS server is recent enough for replication',
    (server) => (server.version === undefined ? undefined : server.required_version === undefined),
  )
  gauge(
    'nsqd_nats_synced',
    '1 if a server in --replicate-monitor syncs before it acknowledges',
    (server) => server.synced,
  )
  gauge(
    'nsqd_nats_storage_limit_bytes',
    'max_file_store of a server in --replicate-monitor',
    (server) => server.storage_limit_bytes,
  )
  gauge(
    'nsqd_nats_storage_free_bytes',
    'unused part of max_file_store of a server in --replicate-monitor',
    (server) => server.storage_free_bytes,
  )
  gauge(
    'nsqd_nats_needed_for_space',
    '1 if publishes would be refused without this NATS server, because another has too little space',
    (server) => server.refusal_if_stopped !== undefined,
  )
  gauge(
    'nsqd_nats_certificate_expires_in_seconds',
    'time until the certificate of a server in --replicate-monitor expires; negative afterwards',
    ({ certificate_expires_in_ms: ms }) => ms && ms / 1_000,
  )
  metrics.gauge({
    name: 'nsqd_nats_stream_available_replicas',
    help: 'NATS servers with a current replica of a shard, the catalog or the schedules: 3 when healthy, 0 without a NATS leader',
    labelNames: ['stream'],
    read: () =>
      (view.nats?.streams ?? []).map((one): MetricSample => [[one.name], one.available_replicas]),
  })
}
