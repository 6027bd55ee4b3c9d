import { Socketless } from '../../../receive/socketless.ts'
import type { SimulatedNode } from '../node.ts'

const servers = new WeakMap<SimulatedNode, Socketless>()

/** The node's routes for HTTP consumers. As in `Nsqd.close`, a shutdown ends their waits first. */
export function serverOf(node: SimulatedNode): Socketless {
  const known = servers.get(node)
  if (known !== undefined) return known
  const { broker, replication, nodeId } = node
  const server = new Socketless(broker, { replication, address: () => `node${nodeId}:4151` })
  const stop = node.stop.bind(node)
  node.stop = (): Promise<void> => {
    server.consumers.close()
    return stop().then(() => server.closeConnections())
  }
  if (node.isStopping) server.consumers.close()
  servers.set(node, server)
  return server
}
