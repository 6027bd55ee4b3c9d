import type { TopicName } from '@tsq/protocol'

import { TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'

/** Partitions a topic while a node seems to run 0.6.0, which leaves every node's messages in its own log. */
export async function partitionWithoutMoving(
  { listening, timeline }: SimulatedCluster,
  partitions: number,
  topic = TOPIC,
): Promise<void> {
  const { peers, operations } = listening[0]!.coordinator
  const lacking = peers.lacking.bind(peers)
  peers.lacking = (feature) => (feature === 'conversions' ? ['an old node'] : lacking(feature))
  await timeline.wait(
    operations.change(topic as TopicName, { kind: 'set', values: { partitions } }),
  )
  peers.lacking = lacking
}
