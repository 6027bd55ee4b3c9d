// Finds the nodes that have a topic's messages. Either one node answers for its cluster, and checks itself that
// every log was searched, or each node is asked, and their statistics must show that.

import { hostPort } from '@tsq/daemon'

import { readAs } from '../../responses/fields.ts'
import { INFO } from '../../responses/nodes.ts'
import { statsIn } from '../../responses/stats/index.ts'
import { AdminError } from '../error.ts'
import { missedNodes } from '../missed-nodes.ts'
import type { OnNode, Operation } from '../operation.ts'
import { statsParams } from '../transport.ts'
import { watchPartitions } from './leaders.ts'

type Coverage = () => Promise<readonly string[]>

export interface Described {
  /** The node's TCP address. */
  readonly address: string
  /** The HTTP address that it advertises. */
  readonly http: string
  readonly knowsPublishIds: boolean
  readonly isDraining: boolean
  /** The other replicated nodes that this node is in contact with. */
  readonly peers: readonly string[] | undefined
}

export interface Topology {
  readonly nodes: readonly OnNode<Described>[]
  /** Says which parts of the topic none of these nodes has served. Call it after their answers. */
  readonly coverage: Coverage
  /** Whether any node passes a replacement on to the one that has its id. */
  readonly isRouted: boolean
}

/** The coverage of a node that answers for its cluster. */
const CHECKED_BY_NSQD: Coverage = () => Promise.resolve([])

/** Says which partitions none of these nodes leads. */
export function partitionGaps(
  operation: Operation,
  nodes: readonly string[],
  topic: string,
): Promise<readonly string[]> {
  return operation.transport.scope === 'cluster'
    ? CHECKED_BY_NSQD()
    : watchPartitions(operation, nodes, topic)()
}

/** For a replacement or a list. A replicated node names its peers, which are searched too. */
export async function topologyOf(operation: Operation, topic: string): Promise<Topology> {
  const discovered = await operation.topicNodes(topic)
  const nodes = await describe(operation, discovered)
  if (operation.transport.scope === 'cluster')
    return { nodes, coverage: CHECKED_BY_NSQD, isRouted: true }
  const known = new Set([...discovered, ...nodes.map(({ http }) => http)])
  const others = new Set(nodes.flatMap(({ peers = [] }) => peers).filter((one) => !known.has(one)))
  nodes.push(...(await describe(operation, [...others])))
  const ofNsq = nodes
    .filter(({ knowsPublishIds }) => !knowsPublishIds)
    .map(({ node }) => node)
    .join(', ')
  if (ofNsq !== '')
    throw new AdminError(
      'NOT_SUPPORTED',
      `a message id has 16 hexadecimal digits, and these nodes support no other ids: ${ofNsq}`,
    )
  const addresses = nodes.map(({ node }) => node)
  const replicated = nodes.filter(({ peers }) => peers !== undefined).map(({ node }) => node)
  // Any replicated node names all the others, so one nsqlookupd is enough.
  if (replicated.length > 0) {
    const failed = operation.failed.splice(0)
    operation.failed.push(...failed.filter(({ kind }) => kind !== 'nsqlookupd'))
  }
  const readStats = () =>
    operation.read(replicated, '/stats', statsParams(topic), (json) => ({ stats: statsIn(json) }))
  const isPartitioned = (await readStats()).some(({ stats }) =>
    stats.topics?.some(({ partitions }) => partitions !== undefined),
  )
  const streamGaps: Coverage = async () =>
    missedNodes(
      (await readStats()).map(({ stats }) => stats.replication),
      true,
    ).map(({ node, message }) => `${node}: ${message}`)
  const check = isPartitioned ? watchPartitions(operation, addresses, topic) : streamGaps
  // Check both before and after the search, since a log may move in between.
  const before = await check()
  const coverage: Coverage = async () => (before.length > 0 ? before : check())
  return { nodes, coverage, isRouted: isPartitioned }
}

function describe(
  operation: Operation,
  addresses: readonly string[],
): Promise<OnNode<Described>[]> {
  return operation.read(addresses, '/info', {}, (json) => {
    const info = readAs(INFO, json)
    return {
      address: hostPort(info.broadcast_address, info.tcp_port),
      http: hostPort(info.broadcast_address, info.http_port),
      knowsPublishIds: info.features.includes('jobs'),
      isDraining: info.draining === true,
      peers: info.peers,
    }
  })
}
