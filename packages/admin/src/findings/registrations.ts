// Compares what discovery lists with the nodes that have responded.

import { httpAddressOf, type NodeInfo } from '../node-info.ts'
import { finding, type Finding, limited, listed, waitText } from './finding.ts'
import type { NodeReport } from './report.ts'

/** The response of one nsqlookupd. */
export interface Listing {
  readonly lookupd: string
  readonly nodes: readonly NodeInfo[]
}

/**
 * All are notices: each can also be a restart in progress, or intended.
 *
 * @param departed how long ago each node has left, for the nodes that no other finding names.
 */
export function registrationFindings(
  nodes: readonly NodeReport[],
  listings: readonly Listing[],
  departed: ReadonlyMap<string, number>,
): Finding[] {
  // Nodes that gossip report it themselves when their lists differ.
  const registering = nodes.filter(({ gossip }) => gossip === undefined)
  const isReplicated = nodes.some(({ replication }) => replication !== undefined)
  return limited([
    ...Array.from(departed, ([node, ms]) => leftFinding(node, ms, isReplicated)),
    ...sharedAddressFindings(listings),
    ...listings.flatMap((one) => partlyListedFindings(registering, one, listings)),
    ...(isReplicated ? [] : registering.flatMap((node) => hiddenTopicFindings(node, listings))),
  ])
}

function leftFinding(node: string, ageMs: number, isReplicated: boolean): Finding {
  const effect = isReplicated
    ? 'Any messages that it has not replicated to this cluster wait for it.'
    : 'Any messages that it holds wait for it, and its schedules do not run.'
  return finding('NODE_LEFT', {
    cause: `${node} left discovery ${waitText(ageMs)} ago. ${effect}`,
    advice: 'start',
    node,
  })
}

function sharedAddressFindings(listings: readonly Listing[]): Finding[] {
  const shared = new Map(
    listings.flatMap(({ nodes }) =>
      [...Map.groupBy(nodes, httpAddressOf)].filter(([, all]) => all.length > 1),
    ),
  )
  return Array.from(shared, ([address, all]) =>
    finding('ADDRESS_SHARED', {
      cause: `${all.length} nodes have registered as ${address}, from ${listed(all.map((one) => one.remote_address))}. Clients and this report reach only one of them.`,
      advice: 'broadcast',
      unchecked: `the other nodes that have registered as ${address}`,
    }),
  )
}

function entriesOf({ address }: NodeReport, listings: readonly Listing[]): NodeInfo[] {
  return listings.flatMap(({ nodes }) => nodes.filter((one) => httpAddressOf(one) === address))
}

function partlyListedFindings(
  nodes: readonly NodeReport[],
  listing: Listing,
  listings: readonly Listing[],
): Finding[] {
  const missing = nodes.filter(
    (node) => entriesOf(node, [listing]).length === 0 && entriesOf(node, listings).length > 0,
  )
  if (missing.length === 0) return []
  const cause = `nsqlookupd ${listing.lookupd} does not list ${listed(missing.map(({ address }) => address))}, although another does. Consumers that use it do not find the messages there.`
  return [finding('NOT_REGISTERED', { cause, advice: 'register' })]
}

/** A new topic is registered a moment after it exists, so only topics whose messages wait count. */
function hiddenTopicFindings(node: NodeReport, listings: readonly Listing[]): Finding[] {
  const entries = entriesOf(node, listings)
  if (entries.length === 0) return []
  const known = new Set(entries.flatMap(({ topics }) => topics ?? []).map(({ topic }) => topic))
  return stalledTopics(node)
    .filter((topic) => !known.has(topic) && node.topics.get(topic)?.unlisted !== true)
    .map((topic) =>
      finding('NOT_REGISTERED', {
        cause: `nsqlookupd does not list topic ${topic} on ${node.address}, so consumers that use it do not find the messages there.`,
        advice: 'topic',
        node: node.address,
        topic,
      }),
    )
}

function stalledTopics({ flow = [] }: NodeReport): string[] {
  return flow.filter(({ stalls = [] }) => stalls.length > 0).map((one) => one.topic_name)
}
