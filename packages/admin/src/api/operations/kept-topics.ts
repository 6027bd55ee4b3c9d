// Dead letters and records are in the shard of their message, but the catalog does not bring an empty
// or a seek to them. Each node changes the shards that it leads at that moment.

import { isRecordTopic } from '@tsq/protocol'

import { statsIn } from '../../responses/stats/index.ts'
import { AdminError } from '../error.ts'
import { Operation } from '../operation.ts'
import { statsParams } from '../transport.ts'
import type { AdminResult, NodeFailure } from '../types.ts'

/** By shard: its leader and term, or '' if no responding node leads it. */
type Leaders = Map<number, string>

/**
 * Runs a change that each node makes by itself. For a topic of dead letters or records, it counts as
 * failed unless every shard had one leader from its start to its end.
 */
export async function inEveryShard<R extends AdminResult>(
  operation: Operation,
  topic: string,
  change: () => Promise<R>,
): Promise<R> {
  if (!operation.isWholeCluster || !(topic.endsWith('.dead') || isRecordTopic(topic)))
    return change()
  const step = new Operation(operation.transport, true)
  const nodes = await step.discover()
  if (!step.hasReplication) return change()
  const before = await readLeaders(step, nodes, topic)

  const findMissed = async (): Promise<NodeFailure[]> => {
    const after = await readLeaders(step, nodes, topic)
    const missed = [...before].filter(
      ([shard, leader]) => leader === '' || leader !== after.get(shard),
    )
    if (missed.length === 0) return []
    const message = `${missed.length} of ${before.size} partitions were not reached, because their leader is changing or was not asked; repeat the command`
    return [{ node: nodes[0]!, kind: 'nsqd', code: 'INCOMPLETE', message }]
  }
  try {
    const result = await change()
    const failed = result.ok ? await findMissed() : result.failed
    return { ...result, ok: failed.length === 0, failed }
  } catch (error) {
    const isAbsent = error instanceof AdminError && operation.absentCodes.has(error.code)
    const failed = isAbsent ? await findMissed() : []
    if (failed.length === 0) throw error
    throw new AdminError('INCOMPLETE', failed[0]!.message, {
      ...operation.result([]),
      ok: false,
      failed,
    })
  }
}

async function readLeaders(
  step: Operation,
  nodes: readonly string[],
  topic: string,
): Promise<Leaders> {
  const reports = await step.read(nodes, '/stats', statsParams(topic), (json) => {
    const { replication } = statsIn(json)
    return { shards: replication?.shards ?? [] }
  })
  const leaders: Leaders = new Map()
  for (const { node, shards } of reports) {
    for (const { shard, term } of shards)
      leaders.set(shard, term > 0 ? `${node} ${term}` : (leaders.get(shard) ?? ''))
  }
  return leaders
}
