// A consumer that gets nothing, for long enough that `tsq status` must say so.

import { consume, TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import type { Connection } from '../connection.ts'
import type { SimulatedNode } from '../node.ts'
import type { Action } from './action.ts'

const CHANNEL = 'reports'

/** Subscribes to a new channel without ever sending RDY, on all nodes or on all but one. A working consumer joins later. */
export const idleConsumer: Action = (cluster, node) => {
  const { history, timeline, random } = cluster
  if (history.deliveries.has(CHANNEL)) return
  history.deliveries.set(CHANNEL, 0)
  staySubscribed(cluster, random.chance(0.5) ? node.nodeId : undefined)
  const ms = random.pick([50_000, 160_000])
  cluster.idleUntilMs = timeline.now + ms
  timeline.after(ms, () => consume(cluster, CHANNEL))
}

function staySubscribed(cluster: SimulatedCluster, exceptNodeId: number | undefined): void {
  const connections = new Map<SimulatedNode, Connection>()
  const events = { onOk: () => cluster.history.subscribed(CHANNEL), onClosed: () => undefined }
  const connectAll = () => {
    cluster.timeline.after(1_000, connectAll)
    for (const node of cluster.listening) {
      if (node.nodeId === exceptNodeId || connections.get(node)?.isClosed === false) continue
      const connection = node.connect(events)
      connections.set(node, connection)
      connection.send(`SUB ${TOPIC} ${CHANNEL}\n`)
    }
  }
  connectAll()
}
