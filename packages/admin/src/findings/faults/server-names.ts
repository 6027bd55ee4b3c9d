// After a restart, NATS knows a server that has not returned only by an id, which tells an operator nothing.

import { UNNAMED_SERVER } from '../../responses/stats/index.ts'
import type { NodeReport } from '../report.ts'
import { linksOf } from './links.ts'

/** Names such a server by its address, if it is the only one and only one address of NATS answers no node. */
export function withServerNames(nodes: readonly NodeReport[]): NodeReport[] {
  const unnamed = new Set<string>()
  for (const node of nodes)
    renamed(node, (name) => {
      if (name.startsWith(UNNAMED_SERVER)) unnamed.add(name)
      return name
    })
  if (unnamed.size !== 1) return [...nodes]
  const [address, ...others] = new Set(
    linksOf(nodes).flatMap(({ to }) =>
      to.kind === 'nats' && to.server === undefined ? to.address : [],
    ),
  )
  if (address === undefined || others.length > 0) return [...nodes]
  return nodes.map((node) => renamed(node, (name) => (unnamed.has(name) ? address : name)))
}

function renamed(node: NodeReport, nameOf: (name: string) => string): NodeReport {
  if (node.replication === undefined) return node
  const server = <T extends { readonly name: string }>(one: T): T => ({
    ...one,
    name: nameOf(one.name),
  })
  const stream = <T extends { readonly unavailable_servers: readonly string[] }>(one: T): T => ({
    ...one,
    unavailable_servers: one.unavailable_servers.map(nameOf),
  })
  const { nats, diagnosis } = node.replication
  const catchUp = diagnosis?.catch_up
  const replication = {
    ...stream(node.replication),
    ...(nats && {
      nats: { ...nats, servers: nats.servers.map(server), streams: nats.streams.map(stream) },
    }),
    ...(diagnosis && {
      diagnosis: {
        ...diagnosis,
        replicas: diagnosis.replicas.map(server),
        ...(catchUp && { catch_up: { ...catchUp, behind: catchUp.behind.map(nameOf) } }),
      },
    }),
  }
  return { ...node, replication }
}
