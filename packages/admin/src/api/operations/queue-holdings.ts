// What nsqd deletes together with a queue's topic or channel.

import { readAs } from '../../responses/fields.ts'
import { mergeQueueDiscards } from '../../responses/merging.ts'
import { DISCARDED } from '../../responses/messages.ts'
import { Operation } from '../operation.ts'
import type { Params } from '../transport.ts'
import type { QueueDiscards } from '../types.ts'

/**
 * Asks the nodes with a dry run. Undefined if none of them deletes anything with the queue, as with 0.9.0.
 *
 * @param path the route of the deletion.
 */
export async function queueDiscardsOn(
  operation: Operation,
  nodes: readonly string[],
  path: string,
  target: Params,
): Promise<QueueDiscards | undefined> {
  const step = new Operation(operation.transport, operation.isWholeCluster)
  const features = await step.features(nodes)
  const able = nodes.filter((node) => features.get(node)?.includes('delete_queue'))
  const params = { ...target, ...operation.scope('delete'), dry_run: 'true' }
  const bodies = await step.each(able, async (node) =>
    readAs(DISCARDED, await step.post(node, path, params)),
  )
  const total = mergeQueueDiscards(bodies)
  // A node that refuses these credentials refuses the deletion too.
  const isIncomplete = step.failed.some(({ isDenied }) => isDenied !== true)
  if (total === undefined && !isIncomplete) return undefined
  return {
    deadJobs: total?.dead_jobs ?? 0,
    records: total?.records ?? 0,
    schedules: total?.schedules ?? [],
    ...(isIncomplete && { isIncomplete }),
  }
}

/** One phrase for each kind that the queue has. */
export function describeQueueDiscards(discards: QueueDiscards | undefined): string[] {
  if (discards === undefined) return []
  const { deadJobs, records, schedules, isIncomplete } = discards
  return [
    ...counted(deadJobs, 'dead job'),
    ...counted(records, 'finished record'),
    ...(schedules.length === 0 ? [] : [`schedules (${schedules.join(', ')})`]),
    ...(isIncomplete ? ['any dead jobs and records that could not be counted'] : []),
  ]
}

function counted(count: number, noun: string): string[] {
  return count === 0 ? [] : [`${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`]
}
