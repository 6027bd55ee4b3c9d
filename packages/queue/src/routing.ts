// A pool chooses a job's node by its key, or else by its id. If the order comes from the job's data,
// adds that are in flight together would then reach their partition through different nodes, in any order.

import { valueInBody } from '@tsq/admin/api'
import { isBeyondOnePointer } from '@tsq/protocol'

import type { QueueConnector } from './connector.ts'
import type { NewJob } from './new-job.ts'

/**
 * The value of `orderBy` in a job's data, if the pool must route by that. Without partitions there
 * is no choice of a node.
 */
export function routingKeyOf(connector: QueueConnector, { key, body }: NewJob): string | undefined {
  const { orderBy } = connector
  if (key !== undefined || orderBy === undefined || !connector.isPartitioned) return undefined
  // One connection keeps any order.
  if (isBeyondOnePointer(orderBy)) return connector.topic
  return valueInBody(orderBy, body)
}
