import { Metrics } from '@tsq/daemon'

import type { Priority } from './commands/command.ts'

/** What was done for timelines by jobs of one priority. */
export interface FanOutFigures {
  jobs: number
  entries: number
  /** How long the last job was in the queue, and under way. */
  lagMs: number
}

/** Counts what the process did since it started. */
export class Figures {
  commands = 0
  /** Messages that came again because nsqd or the store failed. */
  postponed = 0
  readonly fanOut: Readonly<Record<Priority, FanOutFigures>> = {
    high: { jobs: 0, entries: 0, lagMs: 0 },
    low: { jobs: 0, entries: 0, lagMs: 0 },
  }
  /** Realtime messages that were sent to a subscriber, and feed changes that were dropped under overload. */
  realtimeSent = 0
  realtimeDropped = 0
  /** Requests by the status of their answer. */
  readonly requests = new Map<number, number>()

  answered(status: number): void {
    this.requests.set(status, (this.requests.get(status) ?? 0) + 1)
  }
}

/** What `/metrics` tells. */
export interface Measured {
  readonly figures: Figures
  /** Scores without a value, by the field that was missing. */
  readonly missing: () => Iterable<readonly [field: string, count: number]>
  readonly rankedActivities: () => number
  readonly isWriter: () => boolean
  readonly realtimeClients: () => number
}

export function metricsOf(measured: Measured): Metrics {
  const { figures, missing, rankedActivities, isWriter, realtimeClients } = measured
  const metrics = new Metrics()
  const byPriority = (read: (one: FanOutFigures) => number) => () =>
    Object.entries(figures.fanOut).map(([priority, one]) => [[priority], read(one)] as const)
  const labelNames = ['priority']
  metrics.counter({
    name: 'feeds_requests_total',
    help: 'API requests by response status',
    labelNames: ['status'],
    read: () => [...figures.requests].map(([status, count]) => [[String(status)], count]),
  })
  metrics.counter({
    name: 'feeds_commands_total',
    help: 'commands written to the store, such as added activities and follows',
    read: () => figures.commands,
  })
  metrics.counter({
    name: 'feeds_postponed_total',
    help: 'messages requeued because nsqd or the store failed',
    read: () => figures.postponed,
  })
  metrics.counter({
    name: 'feeds_fanout_jobs_total',
    help: 'fan-out jobs completed',
    labelNames,
    read: byPriority(({ jobs }) => jobs),
  })
  metrics.counter({
    name: 'feeds_fanout_entries_total',
    help: 'timeline entries written or deleted by fan-out jobs',
    labelNames,
    read: byPriority(({ entries }) => entries),
  })
  metrics.gauge({
    name: 'feeds_fanout_lag_seconds',
    help: 'time from queueing to completion of the latest fan-out job',
    labelNames,
    read: byPriority(({ lagMs }) => lagMs / 1_000),
  })
  metrics.counter({
    name: 'feeds_ranking_missing_total',
    help: 'scores without a value, by the missing field',
    labelNames: ['field'],
    read: () => [...missing()].map(([field, count]) => [[field], count]),
  })
  metrics.gauge({
    name: 'feeds_ranked_activities',
    help: 'activities in memory for ranking, summed over feeds',
    read: rankedActivities,
  })
  metrics.gauge({
    name: 'feeds_writer',
    help: '1 if this process writes to the store, otherwise 0',
    read: () => Number(isWriter()),
  })
  metrics.gauge({
    name: 'feeds_realtime_clients',
    help: 'realtime sessions of this process',
    read: realtimeClients,
  })
  metrics.counter({
    name: 'feeds_realtime_messages_total',
    help: 'realtime messages sent to subscribers',
    read: () => figures.realtimeSent,
  })
  metrics.counter({
    name: 'feeds_realtime_dropped_total',
    help: 'feed changes not sent to subscribers because of a backlog or a store failure',
    read: () => figures.realtimeDropped,
  })
  metrics.addProcess()
  return metrics
}
