import type { ChannelStats } from '@tsq/admin'

export interface DeliveryShare {
  readonly kind: 'zone' | 'region' | 'global'
  readonly label: string
  readonly count: number
  readonly percent: number
}

/** A channel's deliveries by locality; empty if no topology is configured. */
export function deliveryShares(channel: ChannelStats): DeliveryShare[] {
  if (!hasTopology(channel)) return []
  const counts = [
    { kind: 'zone', label: 'Zone local', count: channel.zone_local_msg_count ?? 0 },
    { kind: 'region', label: 'Region local', count: channel.region_local_msg_count ?? 0 },
    { kind: 'global', label: 'Global', count: channel.global_msg_count ?? 0 },
  ] as const
  const total = counts.reduce((sum, { count }) => sum + count, 0)
  if (total === 0) return []
  return counts.map((one) => ({ ...one, percent: (one.count / total) * 100 }))
}

/** Without zones and regions every delivery counts as global. */
function hasTopology(channel: ChannelStats): boolean {
  if (channel.zone_local_msg_count || channel.region_local_msg_count) return true
  return (channel.clients ?? []).some(
    (client) => client.node_topology_zone || client.node_topology_region,
  )
}
