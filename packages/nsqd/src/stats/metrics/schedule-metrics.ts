import type { Steps } from '@tsq/broker'
import type { Metrics } from '@tsq/daemon'

import type { OwnedSchedule } from '../../schedules/schedules.ts'
import type { MetricsHost } from './metrics-host.ts'

/** Only a schedule's owner reports it, so a name that two nodes report runs twice. Returns what must run before each scrape. */
export function scheduleMetrics(
  metrics: Metrics,
  { schedules, broker }: Pick<MetricsHost, 'schedules' | 'broker'>,
): () => Steps<void> {
  let owned: OwnedSchedule[] = []
  function add(
    kind: 'gauge' | 'counter',
    name: string,
    help: string,
    read: (schedule: OwnedSchedule) => number,
  ): void {
    metrics[kind]({
      name,
      help,
      labelNames: ['schedule', 'topic'],
      read: () => owned.map((one) => [[one.entry.name, one.entry.definition!.topic], read(one)]),
    })
  }
  add(
    'gauge',
    'nsqd_schedule_paused',
    '1 while a schedule that this node owns is paused',
    ({ entry }) => Number(entry.isPaused),
  )
  add(
    'gauge',
    'nsqd_schedule_overdue_seconds',
    'age of the oldest due time of a schedule that has not been published yet',
    ({ nextMs = Infinity }) => Math.max(broker.clock.wallMs() - nextMs, 0) / 1_000,
  )
  add(
    'gauge',
    'nsqd_schedule_ahead_seconds',
    "how far a schedule's progress is in the future, after a clock was wrong; it does not run until then",
    ({ entry }) => Math.max(entry.afterMs - broker.clock.wallMs(), 0) / 1_000,
  )
  add(
    'counter',
    'nsqd_schedule_runs_total',
    'messages that a schedule has published since it was created, on any node',
    ({ entry }) => entry.runCount,
  )
  add(
    'counter',
    'nsqd_schedule_skips_total',
    'times that a schedule has skipped one or more missed runs',
    ({ entry }) => entry.skipCount,
  )
  metrics.gauge({
    name: 'nsqd_schedule_failing',
    help: '1 while a schedule cannot publish, reported by every node that knows of the failure; otherwise absent. The name * stands for the schedules that a queue stores',
    labelNames: ['schedule', 'topic'],
    read: () =>
      [
        ...(schedules.current?.failing ?? []),
        ...schedules.failingQueues.map((one) => ({ ...one, name: '*' })),
      ].map(({ name, topic }) => [[name, topic], 1]),
  })
  return function* refresh() {
    const found: OwnedSchedule[] = []
    for (const one of schedules.current?.owned() ?? []) {
      if (one !== undefined) found.push(one)
      yield
    }
    owned = found
  }
}
