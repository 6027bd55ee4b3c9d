// Asks before the first partitions of a topic cost its backlog its order.

import { type Admin, AdminError, type TopicSummary } from '@tsq/admin/api'

import { counted } from '../common/output.ts'
import { confirm, isInteractive } from '../common/safety.ts'

/**
 * Only one node's log can stay in order with new messages, and only as the topic's one partition.
 *
 * @throws unless the order is kept, or the user accepts its loss.
 */
export async function confirmReordering(
  admin: Admin,
  topic: string,
  change: Readonly<Record<string, string | null>>,
): Promise<void> {
  const stats = await admin.stats({ topic }).catch((error: unknown) => {
    if (error instanceof AdminError && error.code === 'TOPIC_NOT_FOUND') return undefined
    throw error
  })
  if (stats === undefined || stats.topics[0]?.partitions !== undefined) return
  const backlogs = stats.nodes.flatMap(({ topics }) => topics.map(backlogOf)).filter(Boolean)
  if (backlogs.length <= (Number(change['partitions']) === 1 ? 1 : 0)) return
  const { nodes } = await admin.topicSettings(topic)
  const scopes = nodes.flatMap(({ settings, channels }) => [settings, ...Object.values(channels)])
  if (scopes.every(({ order_by: orderBy = 'off' }) => orderBy === 'off')) return
  const backlog = counted(
    backlogs.reduce((sum, one) => sum + one),
    'unfinished message',
  )
  const effect = `new messages could overtake the ${backlog} of topic ${topic}`
  if (isInteractive()) return confirm(`${effect}. Partition it all the same?`)
  throw new Error(
    `nothing was changed, because ${effect}. Let consumers catch up, or wait until the topic has moved to its leader, which keeps the order. To accept it, add --yes`,
  )
}

/** The unfinished messages of a node's fullest channel. */
function backlogOf({ depth, channels }: TopicSummary): number {
  return depth + Math.max(0, ...channels.map((one) => one.depth + one.inFlight + one.deferred))
}
