import { Metrics } from '@tsq/daemon'
import type { Relay } from '@tsq/outbox/relay'

export function relayMetrics(source: Relay): Metrics {
  const metrics = new Metrics()
  metrics.gauge({
    name: 'outbox_lag_seconds',
    help: 'age of the oldest row in the outbox that is due; NaN while PostgreSQL cannot be read or hides rows',
    read: () => source.backlog.lagSeconds,
  })
  metrics.gauge({
    name: 'outbox_failed_rows',
    help: 'rows that were set aside; NaN while PostgreSQL cannot be read',
    read: () => source.backlog.failed,
  })
  metrics.gauge({
    name: 'outbox_active',
    help: '1 on the relay that publishes, 0 on a standby',
    read: () => Number(source.isActive),
  })
  metrics.gauge({
    name: 'outbox_refused_topics',
    help: 'topics whose rows wait because their last publish failed',
    read: () => source.refusedAt.size,
  })
  metrics.counter({
    name: 'outbox_published_total',
    help: 'rows that nsqd acknowledged to this relay',
    read: () => source.publishedCount,
  })
  metrics.addProcess()
  return metrics
}
