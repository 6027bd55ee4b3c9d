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
}

export function metricsOf({ figures, missing, rankedActivities }: Measured): Metrics {
  const metrics = new Metrics()
  const byPriority = (read: (one: FanOutFigures) => number) => () =>
    Object.entries(figures.fanOut).map(([priority, one]) => [[priority], read(one)] as const)
  const labelNames = ['priority']
  metrics.counter({
    name: 'feeds_requests_total',
    help: 'requests of the API by the status of the answer',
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
    help: 'messages that had to wait because nsqd or the store failed',
    read: () => figures.postponed,
  })
  metrics.counter({
    name: 'feeds_fanout_jobs_total',
    help: 'jobs that bring timelines up to date',
    labelNames,
    read: byPriority(({ jobs }) => jobs),
  })
  metrics.counter({
    name: 'feeds_fanout_entries_total',
    help: 'entries of timelines that they wrote or deleted',
    labelNames,
    read: byPriority(({ entries }) => entries),
  })
  metrics.gauge({
    name: 'feeds_fanout_lag_seconds',
    help: 'time from the publication of the last job to its end',
    labelNames,
    read: byPriority(({ lagMs }) => lagMs / 1_000),
  })
  metrics.counter({
    name: 'feeds_ranking_missing_total',
    help: 'scores without a value, by the field that an activity lacked',
    labelNames: ['field'],
    read: () => [...missing()].map(([field, count]) => [[field], count]),
  })
  metrics.gauge({
    name: 'feeds_ranked_activities',
    help: 'activities in memory to be ranked, in all feeds together',
    read: rankedActivities,
  })
  metrics.addProcess()
  return metrics
}
