// Tells discovery that a node is gone for good, so that commands stop naming it as not reached.

import { readAs } from '../../responses/fields.ts'
import { UNREGISTERED } from '../../responses/nodes.ts'
import { SourceError } from '../../http/upstream-error.ts'
import { nodeNamed } from '../addresses.ts'
import { AdminError } from '../error.ts'
import { type OnNode, Operation } from '../operation.ts'
import type { AdminResult, NodeFailure } from '../types.ts'

export async function forgetNode(operation: Operation, given: string): Promise<AdminResult> {
  const nodes = await operation.discover()
  const address = nodeNamed(given, nodes)
  const isListed = nodes.includes(address)
  if (isListed && (await new Operation(operation.transport, true).features([address])).size > 0) {
    const message = `${address} is running; to retire it, use "tsq drain ${address}"`
    throw new AdminError('INVALID_ARGUMENT', message)
  }
  // Discovery may still list the node, and its silence is no failure here.
  const failed = operation.failed.splice(0)
  operation.failed.push(...failed.filter(({ node }) => node !== address))
  const found = (await tellDiscovery(operation, address, nodes)).filter((one) => one.found)
  operation.expectSome(found, 'NODE_NOT_FOUND', `discovery remembers no node ${address}`)
  return operation.result(found.map(({ node }) => ({ node })))
}

/**
 * Tells the nsqlookupds that Admin knows, and the other nodes. These may gossip, and pass it on to
 * the rest of the nsqlookupds. Returns for each server whether it knew the node.
 */
async function tellDiscovery(
  operation: Operation,
  address: string,
  nodes: readonly string[],
): Promise<OnNode<{ found: boolean }>[]> {
  const { transport } = operation
  const tell = (servers: readonly string[], kind: NodeFailure['kind']) =>
    operation.each(
      servers.filter((server) => server !== address),
      async (server) => {
        const request = {
          method: 'POST',
          path: '/departed/forget',
          params: { node: address },
          kind,
        } as const
        try {
          return readAs(UNREGISTERED, await transport.request(server, request))
        } catch (error) {
          // A server without the route remembers no nodes.
          if (error instanceof SourceError && error.status === 404)
            return { found: false, failed: [] }
          throw error
        }
      },
      kind,
    )
  const lookupds = transport.lookupds.filter((one) => !nodes.includes(one))
  const ofLookupds = await tell(lookupds, 'nsqlookupd')
  const ofNodes = await tell(nodes, 'nsqd')
  // An nsqlookupd counts as missed only if no node has reached it.
  for (const { lookupd, error } of ofNodes[0]?.failed ?? []) {
    if (ofNodes.every(({ failed }) => failed.some((one) => one.lookupd === lookupd)))
      operation.warnings.push(`nsqlookupd ${lookupd} may still remember ${address} (${error})`)
  }
  return [...ofLookupds, ...ofNodes]
}
