// Counts a channel's messages by state.

import { readAs } from '../../responses/fields.ts'
import { COUNTS } from '../../responses/messages.ts'
import { AdminError } from '../error.ts'
import type { MessageCounts } from '../job-types.ts'
import { incomplete, type Operation } from '../operation.ts'
import type { AdminResult, TopicSummary } from '../types.ts'
import { LeaderWatch } from './leaders.ts'
import { listDeadLetters } from './messages.ts'
import { stats } from './stats.ts'
import { countRecords, recordCounts } from './records.ts'

/** @throws {AdminError} `UNREACHABLE` if the counts may miss a partition or have it twice. */
export async function countMessages(
  operation: Operation,
  topic: string,
  channel: string,
): Promise<AdminResult & MessageCounts> {
  if (operation.usesClusterRoutes) return countInCluster(operation, topic, channel)
  const watch = new LeaderWatch()
  const read = async (): Promise<{
    total: TopicSummary | undefined
    nodes: { node: string }[]
  }> => {
    const { nodes, topics } = await stats(operation, topic, channel)
    const doubt = watch.doubt(
      nodes.flatMap((node) => node.topics.flatMap(({ partitions = [] }) => partitions)),
    )
    if (doubt === undefined) return { total: topics[0], nodes: nodes.map(({ node }) => ({ node })) }
    const message = `cannot count the messages of ${topic}/${channel}: ${doubt}`
    throw new AdminError('UNREACHABLE', message, operation.result([]))
  }
  const { total, nodes } = await read()
  const dead = await listDeadLetters(operation, topic, channel, { limit: 1, maxBytes: 1 })
  const addresses = dead.nodes.map(({ node }) => node)
  const records = await countRecords(operation, addresses, topic, channel)
  // Dead letters and records move with their partition, so its leader must still be the same.
  if (total?.partitions !== undefined) await read()
  else operation.requireAllNodes()
  const { depth = 0, deferred = 0, inFlight = 0 } = total?.channels[0] ?? {}
  return {
    ...operation.result(nodes),
    // The topic itself has messages while it is paused.
    waiting: (total?.depth ?? 0) + depth,
    deferred,
    inFlight,
    dead: dead.count,
    ...records,
  }
}

async function countInCluster(
  operation: Operation,
  topic: string,
  channel: string,
): Promise<AdminResult & MessageCounts> {
  const asked = await operation.topicNodes(topic)
  const answers = await operation.read(asked, '/channel/counts', { topic, channel }, (json) =>
    readAs(COUNTS, json),
  )
  operation.expectTarget(answers, topic, channel)
  if (answers[0] === undefined) throw incomplete(operation.result([]))
  const { waiting, deferred, in_flight: inFlight, dead, records, nodes = asked } = answers[0]
  const result = operation.result(nodes.map((node) => ({ node })))
  return { ...result, waiting, deferred, inFlight, dead, ...recordCounts(records) }
}
