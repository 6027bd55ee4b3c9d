// What `/stats` and the metrics show of partitioned topics.

import type { Topic, TopicPart } from '@tsq/broker'

import type { Lags } from '../stats/lag.ts'
import type { Coordinator } from './coordinator.ts'

export interface PartitionSnapshot {
  readonly partition: number
  readonly shard: number
  /** The HTTP address of the node that serves it; null while none does. */
  readonly leader: string | null
  /** Only the leader reports the following. Messages that wait, counted once for each channel. */
  readonly depth?: number
  /** The age of the oldest of them; null until it is known. */
  readonly oldest_ms?: number | null
  readonly channels?: readonly PartitionChannel[]
}

export interface PartitionChannel {
  readonly channel_name: string
  readonly depth: number
  readonly in_flight_count: number
  /** The consumers connected to the leader. */
  readonly client_count: number
}

/** Undefined unless the topic is partitioned. */
export function partitionSnapshots(
  coordinator: Coordinator | undefined,
  topic: Topic,
  lags: Lags,
): PartitionSnapshot[] | undefined {
  return coordinator?.catalog.get(topic.name)?.layout?.partitions.map(({ shard }, partition) => {
    const leader = coordinator.peers.leaderOf(shard)
    const part = coordinator.shards.led.get(shard)?.find(topic.name)
    const address = leader?.isServing === true ? leader.node.address : null
    return { partition, shard, leader: address, ...(part && backlogOf(part, lags)) }
  })
}

function backlogOf(part: TopicPart, lags: Lags): Partial<PartitionSnapshot> {
  let { depth } = part.stats()
  const ages = [lags.ofPart(part, depth).oldestMs]
  const channels = Array.from(part.channels.values(), (channel) => {
    const stats = channel.stats()
    depth += stats.depth
    ages.push(lags.ofChannel(channel, stats).oldestMs)
    return {
      channel_name: channel.name,
      depth: stats.depth,
      in_flight_count: stats.inFlightCount,
      client_count: channel.subscribers.length,
    }
  })
  const known = ages.filter((ms) => ms !== undefined)
  return { depth, oldest_ms: known.length < ages.length ? null : Math.max(...known), channels }
}
