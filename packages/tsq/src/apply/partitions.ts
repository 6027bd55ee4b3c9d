// Changes the partitions of a topic that exists, unless new messages could then overtake its backlog.

import { type TopicSummary } from '@tsq/admin/api'

import { type ChangeOf, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'

/** The rest of the file is applied, and the topic works with its present count. */
export class PartitionsUnchanged extends Error {}

export async function isOrdered(cluster: RunningCluster, topic: string): Promise<boolean> {
  const { nodes } = await cluster.settings(topic)
  return nodes
    .flatMap(({ settings, channels }) => [settings, ...Object.values(channels)])
    .some(({ order_by: orderBy = 'off' }) => orderBy !== 'off')
}

/** Returns why it has changed nothing, if so. @param change has the count, and the keys that come with it. */
export async function repartition(
  cluster: RunningCluster,
  change: ChangeOf<'topic'>,
  keepsOrder: boolean,
  maxPauseMs: number | undefined,
): Promise<string | undefined> {
  const { topic } = change
  const { partitions = null } = settingsOf(change)
  const running = await cluster.topic(topic)
  if (running?.partitions !== undefined) {
    const obstacle = Number(partitions) > 1 ? await obstacleToResize(cluster, running) : undefined
    if (obstacle !== undefined) return obstacle
  } else if (running && keepsOrder && Number(partitions) > 0 && hasBacklog(running)) {
    // Until a topic has its leader, setting a count only warns if it breaks the order.
    return 'new messages could overtake its ordered backlog. Let consumers catch up, or wait until the topic has moved to its leader, as "tsq status" shows'
  }
  await cluster.complete(cluster.admin.setTopicSettings(topic, settingsOf(change), { maxPauseMs }))
  return undefined
}

function hasBacklog({ depth, channels }: TopicSummary): boolean {
  return depth > 0 || channels.some((one) => one.depth + one.inFlight + one.deferred > 0)
}

/** A new count above one pauses publishes until the ordered channels are empty. Says why that would be in vain, if so. */
export async function obstacleToResize(
  cluster: RunningCluster,
  { name: topic, channels }: TopicSummary,
): Promise<string | undefined> {
  for (const { name, depth, consumers, paused } of channels) {
    if (depth === 0 || (consumers > 0 && !paused)) continue
    const { nodes } = await cluster.settings(topic, name)
    if (nodes.some(({ settings }) => settings['order_by'] !== 'off'))
      return `channel ${name} has ordered messages waiting, and ${paused ? 'is paused' : 'no consumer'}. Let consumers catch up`
  }
  return undefined
}
