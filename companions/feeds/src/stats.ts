import { Metrics } from '@tsq/daemon'

import type { Priority } from './commands/command.ts'

/** The fan-out work of one priority. */
export interface FanOutStats {
  jobs: number
  entries: number
  readonly lag: Lag
}

/** How long the oldest unfinished job has waited. */
export class Lag {
  readonly #running = new Set<Date>()
  /** When the oldest job was queued, of those that went back to nsqd since the last success. */
  #postponedMs = Infinity

  msAt(nowMs: number): number {
    return nowMs - Math.min(nowMs, this.#postponedMs, ...Array.from(this.#running, Number))
  }

  async track(queuedAt: Date, job: Promise<void>): Promise<void> {
    this.#running.add(queuedAt)
    try {
      await job
      this.forgetPostponed()
    } catch (error) {
      this.#postponedMs = Math.min(this.#postponedMs, queuedAt.getTime())
      throw error
    } finally {
      this.#running.delete(queuedAt)
    }
  }

  forgetPostponed(): void {
    this.#postponedMs = Infinity
  }
}

/** Counters since the process started. */
export class Stats {
  commands = 0
  /** Messages that were requeued because nsqd or the store failed. */
  postponed = 0
  /** Writes that the database lost after it had confirmed them, and commands that were queued again therefore. */
  lostWrites = 0
  replayedCommands = 0
  readonly fanOut: Readonly<Record<Priority, FanOutStats>> = {
    high: { jobs: 0, entries: 0, lag: new Lag() },
    low: { jobs: 0, entries: 0, lag: new Lag() },
  }
  /** Realtime messages that were sent to a subscriber, and feed changes that were dropped under overload. */
  realtimeSent = 0
  realtimeDropped = 0
  /** Requests by response status. */
  readonly requests = new Map<number, number>()

  countResponse(status: number): void {
    this.requests.set(status, (this.requests.get(status) ?? 0) + 1)
  }
}

/** The inputs of `/metrics`. */
export interface MetricSources {
  readonly stats: Stats
  /** Scores without a value, by the field that was missing. */
  readonly missing: () => Iterable<readonly [field: string, count: number]>
  readonly rankedActivities: () => number
  readonly isWriter: () => boolean
  readonly realtimeClients: () => number
}

export function metricsOf(sources: MetricSources): Metrics {
  const { stats, missing, rankedActivities, isWriter, realtimeClients } = sources
  const metrics = new Metrics()
  const byPriority = (read: (one: FanOutStats) => number) => () =>
    Object.entries(stats.fanOut).map(([priority, one]) => [[priority], read(one)] as const)
  const labelNames = ['priority']
  metrics.counter({
    name: 'feeds_requests_total',
    help: 'API requests by response status',
    labelNames: ['status'],
    read: () => [...stats.requests].map(([status, count]) => [[String(status)], count]),
  })
  metrics.counter({
    name: 'feeds_commands_total',
    help: 'commands written to the store, such as added activities and follows',
    read: () => stats.commands,
  })
  metrics.counter({
    name: 'feeds_postponed_total',
    help: 'messages requeued because nsqd or the store failed',
    read: () => stats.postponed,
  })
  metrics.counter({
    name: 'feeds_lost_writes_total',
    help: 'writes, each a batch of changes, that PostgreSQL lost in a failover or restore',
    read: () => stats.lostWrites,
  })
  metrics.counter({
    name: 'feeds_replayed_commands_total',
    help: 'commands queued again after PostgreSQL lost writes',
    read: () => stats.replayedCommands,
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
    help: 'age of the oldest fan-out job that this process has received and not completed; 0 without one',
    labelNames,
    read: byPriority(({ lag }) => lag.msAt(Date.now()) / 1_000),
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
    read: () => stats.realtimeSent,
  })
  metrics.counter({
    name: 'feeds_realtime_dropped_total',
    help: 'feed changes not sent to subscribers because of a backlog or a store failure',
    read: () => stats.realtimeDropped,
  })
  metrics.addProcess()
  return metrics
}
