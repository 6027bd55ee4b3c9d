import type { ChannelLog } from '../../channel/channel-log.ts'
import type { PartCore } from './core.ts'

/**
 * Schedules expiry by the shortest `ttl` of the channels, or by the topic's if there are none.
 */
export function applyTtl(part: PartCore): void {
  const { ttl } = part.settings.forChannel()
  let ttlMs = part.fanout.isUnclaimed && typeof ttl === 'number' ? ttl : Infinity
  for (const channel of part.channels.values()) ttlMs = Math.min(ttlMs, channel.usage.ttlMs)
  part.retention.expireAfter(ttlMs)
}

/**
 * Updates the expiry after a channel was added or deleted. The shortest `ttl` is unchanged if any
 * other channel's is as short, so the loop usually ends at once.
 */
export function applyTtlAfter(part: PartCore, channel: ChannelLog): void {
  for (const other of part.channels.values()) {
    if (other === channel || part.fanout.watchers.has(other)) continue
    if (other.usage.ttlMs <= channel.usage.ttlMs) return
  }
  applyTtl(part)
}
