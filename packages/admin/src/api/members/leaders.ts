// Checks that the nodes which an operation asks lead every partition of a topic. Each node answers
// only for the partitions that it leads at that moment, so one that moves may be in no answer.

import { statsIn } from '../../responses/stats/index.ts'
import { SourceError } from '../../http/upstream-error.ts'
import { readAs } from '../../responses/fields.ts'
import { SCOPE } from '../../responses/scope.ts'
import { mergePartitions, partitionSummaries } from '../../stats/partitions.ts'
import type { Operation } from '../operation.ts'
import { statsParams } from '../transport.ts'
import type { PartitionSummary } from '../types.ts'

const MOVED = 'some messages may not have been searched, because their leader has changed meanwhile'

/**
 * Returns a check to be called before and after a search. It says which partitions none of these
 * nodes leads, as during a failover, that one has moved since its first call, or that a restore has
 * yet to write some. Failures are left to the operation's own requests.
 */
export function watchPartitions(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
): () => Promise<string[]> {
  const request = { method: 'GET', path: '/stats', params: statsParams(topic) } as const
  const watch = new LeaderWatch()
  return async () => {
    const reports = await Promise.allSettled(
      nodes.map(
        async (node) => statsIn(await operation.transport.request(node, request)).topics ?? [],
      ),
    )
    const topics = reports.flatMap((report) => (report.status === 'fulfilled' ? report.value : []))
    if (topics.some(({ restoring }) => restoring === true))
      return [`the restore of topic ${topic} has not finished`]
    const partitions = topics.flatMap(partitionSummaries)
    const gaps = watch.gapsIn(partitions)
    return gaps.length > 0 || partitions.length === 0 ? gaps : outsideGaps(operation, nodes, topic)
  }
}

/**
 * Says which absent nodes have messages of a partitioned topic outside its partitions. Only the other
 * nodes know that.
 */
export async function outsideGaps(
  { transport, discovered }: Operation,
  [node]: readonly string[],
  topic: string,
): Promise<string[]> {
  if (node === undefined || !discovered?.missed?.length) return []
  const params = { ...statsParams(topic), cluster: 'true' }
  try {
    const json = await transport.request(node, { method: 'GET', path: '/stats', params })
    return [...(readAs(SCOPE, json).missing ?? [])]
  } catch (error) {
    if (!(error instanceof SourceError)) throw error
    return [`${node} cannot say what the absent nodes have: ${error.message}`]
  }
}

export class LeaderWatch {
  #first: string | undefined

  /**
   * Says why the answers of some nodes may miss a partition or have it twice.
   *
   * @param reports the partitions as each of those nodes has reported them.
   */
  gapsIn(reports: readonly PartitionSummary[]): string[] {
    const all = mergePartitions(reports)
    // Only a partition's leader reports its depth.
    const unseen = all.filter(({ depth }) => depth === null).length
    if (unseen > 0 && all.length === 1)
      return ['the topic was not searched, because its leader is changing or was not asked']
    if (unseen > 0)
      return [
        `${unseen} of ${all.length} partitions were not searched, because their leader is changing or was not asked`,
      ]
    const led = reports.filter(({ depth }) => depth !== null)
    const leaders = new Set(led.map(({ partition, leader }) => `${partition} ${leader}`))
    const placement = [...leaders].toSorted().join()
    this.#first ??= placement
    return leaders.size === all.length && placement === this.#first ? [] : [MOVED]
  }
}
