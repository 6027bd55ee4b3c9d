// A change that one node has written to the catalog holds for the whole cluster. A node that is down
// applies it when it returns, and so does the node that takes over its messages.

import { isEphemeralName } from '@tsq/protocol'

import { statsIn } from '../../responses/stats/index.ts'
import type { Json } from '../../shapes.ts'
import { Operation } from '../operation.ts'
import { statsParams } from '../transport.ts'

/** A server with one of these has not refused the change. It is down, stopping or cut off from NATS. */
const ABSENT = new Set(['UNREACHABLE', 'EXITING', 'NOT_REPLICATED'])

/** Call once the catalog has the change. The absent servers then cause warnings instead of failures. */
export function excuseAbsent({ failed, warnings }: Operation): void {
  for (const one of failed.splice(0)) {
    if (ABSENT.has(one.code))
      warnings.push(`skipped ${one.node}, which the change does not need: ${one.message}`)
    else failed.push(one)
  }
}

/**
 * Whether the nodes write a change of this topic or channel to the catalog. For an empty or a seek,
 * the topic must also be partitioned.
 *
 * @param stats each node's `/stats` for the topic.
 */
export function usesCatalog(
  { isWholeCluster }: Operation,
  stats: readonly Json[],
  channel: string | undefined,
): boolean {
  if (stats.length === 0 || isEphemeralName(channel ?? '')) return false
  return stats.every((json) => {
    const topic = statsIn(json).topics?.[0]
    return topic?.partitions !== undefined || (isWholeCluster && topic?.replicated === true)
  })
}

/** @param changed the nodes that have created, paused or configured the topic or channel. */
export async function excuseIfInCatalog(
  operation: Operation,
  changed: readonly { readonly node: string }[],
  topic: string,
  channel?: string,
): Promise<void> {
  if (!operation.failed.some(({ code }) => ABSENT.has(code))) return
  const step = new Operation(operation.transport, operation.isWholeCluster)
  const nodes = changed.map(({ node }) => node)
  const answers = await step.read(nodes, '/stats', statsParams(topic), (json) => ({ json }))
  const stats = answers.map(({ json }) => json)
  if (usesCatalog(operation, stats, channel)) excuseAbsent(operation)
}
