import { performance } from 'node:perf_hooks'

import type { Metrics } from '@tsq/daemon'

import { eventLoopDelays } from '../event-loop.ts'
import { memoryStats } from '../memory.ts'

const MS_PER_SECOND = 1_000

/** Metrics of the process and its event loop. */
export function processMetrics(metrics: Metrics): void {
  metrics.addProcess()
  metrics.counter({
    name: 'nsqd_gc_runs_total',
    help: 'garbage collections',
    read: () => memoryStats().gc_total_runs,
  })
  metrics.histogram({
    name: 'nsqd_event_loop_delay_seconds',
    help: 'event loop delay, sampled every 20 ms after the first scrape',
    read: () => eventLoopDelays(),
  })
  metrics.counter({
    name: 'nsqd_event_loop_busy_seconds_total',
    help: 'time in which the event loop was not idle',
    read: () => performance.eventLoopUtilization().active / MS_PER_SECOND,
  })
}
