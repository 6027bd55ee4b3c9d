import type { FlowSnapshot } from '@tsq/admin/stats'
import type { Topic } from '@tsq/broker'

/** The channels whose `rate` allows no delivery now. */
export function rateWaitsOf(topic: Topic, wallMs: number): NonNullable<FlowSnapshot['rate_waits']> {
  return [...topic.channels.values()].flatMap(({ name, throttle: { rateWaitMs } }) =>
    rateWaitMs > 0 ? { channel: name, until: new Date(wallMs + rateWaitMs).toISOString() } : [],
  )
}
