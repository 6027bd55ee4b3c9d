// Current replicas are of use only if the remaining nodes can reach them and take them over.

import { listed, type NodeReport } from '@tsq/admin'

const OWN_MACHINE = new Set(['localhost', '127.0.0.1', '[::1]'])

/** Why the other nodes could not carry on without some machine. */
export function survivorReasons(all: readonly NodeReport[]): string[] {
  const nodes = all.filter(({ replication }) => replication !== undefined)
  const dependent = nodes.filter(dependsOnOneServer)
  const unknown = nodes.filter((node) => nodes.length > 1 && peersOf(node, nodes).length === 0)
  const tooLarge = nodes.filter((node) => {
    const peers = peersOf(node, nodes)
    const hasRoom = (other: NodeReport): boolean =>
      (other.replication!.adoption_room_bytes ?? freeBytesOf(other)) >= largestStreamOf(node)
    return largestStreamOf(node) > 0 && peers.length > 0 && !peers.some(hasRoom)
  })
  const irreplaceable = nodes.filter((node) => !canMoveShards(node, nodes))
  return [
    ...about(dependent, (names) => `--replicate-to names only one NATS server on ${names}`),
    ...about(
      unknown,
      (names) =>
        `no other node sees ${names} yet (if that lasts, compare --replicate-to and --cluster-name)`,
    ),
    ...about(tooLarge, (names) => `no other node has room for the backlog of ${names}`),
    ...about(
      irreplaceable,
      (names) => `the other nodes are tombstoned or lack the room for the topics of ${names}`,
    ),
  ]
}

function freeBytesOf({ node }: NodeReport): number {
  return node?.disk_free_bytes ?? Infinity
}

/** Of the streams from 0.9.0 that a node has, which another node would have to restore. */
function largestStreamOf({ replication }: NodeReport): number {
  const { home, bytes, own_stream_bytes: ownBytes = home ? bytes : 0, adopted } = replication!
  const restored = adopted.filter(({ state }) => state !== 'settled')
  return Math.max(ownBytes, ...restored.map((one) => one.bytes))
}

/** Successors are chosen by their load and not by their room, so each must fit its share of the largest shards. */
function canMoveShards(node: NodeReport, nodes: readonly NodeReport[]): boolean {
  const sizes = node.replication!.unfollowed_shard_bytes ?? []
  if (sizes.length === 0) return true
  const successors = nodes.filter((one) => one !== node && one.replication!.standing_down !== true)
  if (successors.length === 0) return false
  const shareBytes = sizes
    .toSorted((a, b) => b - a)
    .slice(0, Math.ceil(sizes.length / successors.length))
    .reduce((sum, bytes) => sum + bytes)
  return successors.every((one) => freeBytesOf(one) >= shareBytes)
}

/** What the operator has chosen to do without. */
export function survivorCaveats(nodes: readonly NodeReport[], lookupdCount: number): string[] {
  const hasOneLookupd = lookupdCount === 1 && nodes.some(({ gossip }) => gossip === undefined)
  return hasOneLookupd ? ['only one nsqlookupd was asked, and consumers need one that runs'] : []
}

export function hostOf(address: string): string {
  return address.replace(/:\d+$/, '')
}

function about(nodes: readonly NodeReport[], textOf: (names: string) => string): string[] {
  return nodes.length === 0 ? [] : [textOf(listed(nodes.map(({ address }) => address)))]
}

/** A server on the node's own machine stops together with it. */
function dependsOnOneServer({ address, replication }: NodeReport): boolean {
  const servers = replication?.diagnosis?.servers ?? []
  if (servers.length !== 1) return false
  const host = hostOf(servers[0]!.address)
  return host !== hostOf(address) && !OWN_MACHINE.has(host)
}

/** The nodes that see this one. A node of 0.9.0 reports only those with a stream, so one without is asked itself. */
function peersOf(node: NodeReport, nodes: readonly NodeReport[]): NodeReport[] {
  const isStreamless = node.replication!.home === null
  return nodes.filter(
    (other) => other !== node && (sees(other, node) || (isStreamless && sees(node, other))),
  )
}

function sees({ replication }: NodeReport, other: NodeReport): boolean {
  return replication!.peers?.some(({ address }) => address === other.address) === true
}
