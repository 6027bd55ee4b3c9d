import type { TopicName } from '@tsq/protocol'

import { TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'

/**
 * Partitions a topic while no node answers for the replica stream of the last one, as when that node is
 * down. Nothing can be moved then, so every node's messages stay in its own log. The cluster must have
 * `holdsMoves`.
 */
export async function partitionWithoutMoving(
  { listening, timeline }: SimulatedCluster,
  partitions: number,
  topic = TOPIC,
): Promise<void> {
  const { operations } = listening[0]!.coordinator
  const { replication } = listening.at(-1)!
  Object.defineProperty(replication, 'streamName', { value: undefined, configurable: true })
  await timeline.wait(
    operations.change(topic as TopicName, { kind: 'set', values: { partitions } }),
  )
  Reflect.deleteProperty(replication, 'streamName')
}
