import type { Metrics } from '@tsq/daemon'
import type { MemberlistStats } from '@tsq/memberlist'

import type { GossipMember } from './member.ts'

/** Metrics of gossip. Only nodes with `--gossip-address` have them. */
export function gossipMetrics(metrics: Metrics, program: string, gossip: GossipMember): void {
  const count = (read: (stats: MemberlistStats) => number) => () => {
    const { stats } = gossip
    return stats === undefined ? 0 : read(stats)
  }
  metrics.gauge({
    name: `${program}_gossip_members`,
    help: 'live members, including this node',
    read: count(({ members }) => members),
  })
  metrics.gauge({
    name: `${program}_gossip_health_score`,
    help: 'local health score: 0 when healthy, up to 7 when the event loop or the network is slow',
    read: count(({ healthScore }) => healthScore),
  })
  metrics.counter({
    name: `${program}_gossip_suspicions_total`,
    help: 'times a member was suspected of having failed',
    read: count(({ suspicions }) => suspicions),
  })
  metrics.counter({
    name: `${program}_gossip_refutations_total`,
    help: 'times this node refuted a suspicion about itself',
    read: count(({ refutations }) => refutations),
  })
  metrics.counter({
    name: `${program}_gossip_received_bytes_total`,
    help: 'gossip bytes received',
    read: count(({ packetBytesIn, streamBytesIn }) => packetBytesIn + streamBytesIn),
  })
  metrics.counter({
    name: `${program}_gossip_sent_bytes_total`,
    help: 'gossip bytes sent',
    read: count(({ packetBytesOut, streamBytesOut }) => packetBytesOut + streamBytesOut),
  })
}
