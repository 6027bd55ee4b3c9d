// What `/stats` and the metrics show of partitioned topics.

import type { Topic, TopicPart } from '@tsq/broker'
import { allPartitions, type Coordinator, type KnownBacklog, type StandbyState } from '@tsq/cluster'
import type { PartitionSnapshot, TopicSnapshot } from '@tsq/admin/stats'

import type { Lags } from './lag.ts'

/** What this node adds to a topic's depths for the partitions without a leader. */
export interface StaleDepths {
  readonly topic: number
  readonly channels: ReadonlyMap<string, number>
}

/** Undefined unless the topic is partitioned. Lists a retired partition while it has a backlog, or if searches must cover it. */
export function partitionSnapshots(
  coordinator: Coordinator | undefined,
  topic: Topic,
  lags: Lags,
): PartitionSnapshot[] | undefined {
  const layout = coordinator?.catalog.get(topic.name)?.layout
  if (coordinator === undefined || layout === undefined) return undefined
  const { backlogs, peers, shards } = coordinator
  return allPartitions(layout).flatMap(({ shard, movedAt }, partition): PartitionSnapshot[] => {
    const known = backlogs.get(topic.name, shard)
    const total = known?.channels.reduce((sum, [, depth]) => sum + depth, known.depth)
    const isRetired = partition >= layout.partitions.length
    // The known backlog leaves out delayed jobs, dead letters and records.
    if (isRetired && !total && movedAt === undefined) return []
    const leader = peers.leaderOf(shard)
    const address =
      leader !== undefined && backlogs.isCounted(topic.name, shard) ? leader.node.address : null
    const led = shards.led.get(shard)
    const stall =
      address === null ? undefined : (led?.stall ?? coordinator.routing.forwarderOf(shard).stall)
    const snapshot = {
      partition,
      shard,
      leader: address,
      ...(isRetired && { retired: true }),
      ...(stall && { stalled_ms: Math.round(stall.ms), stalled_because: stall.reason }),
    }
    const part = led?.find(topic.name)
    const handover = led?.state === 'finishing' && { handing_over: true }
    if (part !== undefined) {
      const standby = standbySnapshot(shards.standbyOf(led!))
      return [{ ...snapshot, ...backlogOf(part, lags), ...handover, ...(standby && { standby }) }]
    }
    if (address !== null) return [snapshot]
    const last = known && { last_known_depth: total!, last_known_age_ms: backlogs.ageOf(known) }
    return [{ ...snapshot, stale: true, ...last }]
  })
}

function standbySnapshot(standby: StandbyState | undefined): PartitionSnapshot['standby'] {
  if (standby === undefined) return undefined
  const { address = null, hasCaughtUp, lagMs, problem } = standby
  const progress = hasCaughtUp ? 'following' : 'reading'
  return {
    state: address === null ? 'none' : progress,
    address,
    lag_ms: Math.round(lagMs),
    ...(problem !== undefined && { error: problem }),
  }
}

/** Undefined unless the topic's partition count is changing. */
export function resizeSnapshot(
  coordinator: Coordinator | undefined,
  { name }: Topic,
): TopicSnapshot['resize'] {
  const progress = coordinator?.operations.resizer.progressOf(name)
  if (progress === undefined) return undefined
  const { from, to, pausedMs, leftMs } = progress
  return { from, to, paused_ms: Math.round(pausedMs), left_ms: Math.max(Math.round(leftMs), 0) }
}

/** Whether the topic refuses publishes until `tsq restore` has finished. */
export function isRestoring(coordinator: Coordinator | undefined, { name }: Topic): boolean {
  return coordinator?.catalog.get(name)?.layout?.isRestoring === true
}

/** Undefined unless this node counts a partition without a leader. */
export function staleDepths(
  coordinator: Coordinator | undefined,
  topic: Topic,
): StaleDepths | undefined {
  if (coordinator === undefined || topic.router === undefined) return undefined
  const counted = allPartitions(coordinator.catalog.get(topic.name)?.layout).flatMap(
    ({ shard }) => countedBacklog(coordinator, topic, shard) ?? [],
  )
  if (counted.length === 0) return undefined
  const channels = new Map<string, number>()
  for (const [name, depth] of counted.flatMap((one) => one.channels)) {
    channels.set(name, (channels.get(name) ?? 0) + depth)
  }
  return { topic: counted.reduce((sum, { depth }) => sum + depth, 0), channels }
}

/**
 * The last known backlog of a partition without a leader, if this node is the one that counts it, so that a sum over all nodes has it
 * once. That is the node that has run longest. When the nodes cannot reach each other, each counts what it led itself.
 */
export function countedBacklog(
  coordinator: Coordinator,
  { name }: Topic,
  shard: number,
): KnownBacklog | undefined {
  const { backlogs, peers, shards } = coordinator
  if (backlogs.isCounted(name, shard) || shards.led.get(shard)?.find(name)) return undefined
  const known = backlogs.get(name, shard)
  const [oldest] = peers.all.toSorted((a, b) => a.startedAt - b.startedAt || (a.id < b.id ? -1 : 1))
  const counter = coordinator.isCutOff ? known?.node : oldest?.id
  return counter === peers.self.id ? known : undefined
}

function backlogOf(part: TopicPart, lags: Lags): Partial<PartitionSnapshot> {
  let { depth } = part.stats()
  const ages = [lags.ofPart(part, depth).oldestMs]
  const channels = Array.from(part.channels.values(), (log) => {
    const stats = log.depth.stats()
    depth += stats.depth
    ages.push(lags.ofLog(log, stats).oldestMs)
    return {
      channel_name: log.name,
      depth: stats.depth,
      in_flight_count: stats.inFlightCount,
      client_count: log.channel.subscribers.length || (log.remoteConsumers?.summary.count ?? 0),
    }
  })
  const known = ages.filter((ms) => ms !== undefined)
  return { depth, oldest_ms: known.length < ages.length ? null : Math.max(...known), channels }
}
