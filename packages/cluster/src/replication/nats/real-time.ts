import type { Clock } from '@tsq/broker'

/** A monotonic clock for the connections to NATS. */
export const REAL_TIME: Pick<Clock, 'after' | 'now'> = {
  now: () => performance.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, ms)
    return () => clearTimeout(timer)
  },
}
