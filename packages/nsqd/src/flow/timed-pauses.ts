import type { TimedPauseSnapshot } from '@tsq/admin/stats'
import type { Topic } from '@tsq/broker'

/** The channels whose `hold_until` is in the future. */
export function timedPausesOf(topic: Topic, wallMs: number): TimedPauseSnapshot[] {
  return [...topic.channels.values()]
    .filter(({ settings }) => settings.holdUntilMs > wallMs)
    .map((channel) => {
      const { setBy, scope } = topic.settings.originOf('hold_until', channel.name)
      const { holdUntilMs } = channel.settings
      return {
        channel: channel.name,
        count: channel.stats().depth,
        until: new Date(holdUntilMs).toISOString(),
        left_ms: Math.round(holdUntilMs - wallMs),
        set_by: setBy,
        scope,
      }
    })
}
