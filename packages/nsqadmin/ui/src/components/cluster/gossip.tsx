// Gossip membership in the list of nodes.

import type { NodeInfo } from '@tsq/admin'
import { Badge } from '@tsq/ui'
import { plural } from '@tsq/ui/format'

import type { NodeGossip, NodeSummary } from '../../../../src/api.ts'
import type { Column } from '../tables/table.tsx'

/** A node's state as the others see it, and its incarnation. */
export function gossipColumn(
  summaryOf: (node: NodeInfo) => NodeSummary | undefined,
): Column<NodeInfo> {
  const gossipOf = (node: NodeInfo): NodeGossip | null => summaryOf(node)?.gossip ?? null
  return {
    id: 'gossip',
    label: 'Gossip',
    title:
      'How the other nodes see it, and its incarnation, which increases whenever it refutes a suspicion',
    sortBy: (node) => -(gossipOf(node)?.doubted_by.length ?? 0),
    cell: (node) => {
      const gossip = gossipOf(node)
      return gossip === null ? '–' : <GossipState gossip={gossip} />
    },
  }
}

function GossipState({ gossip }: { readonly gossip: NodeGossip }) {
  const { incarnation, member_count: count, doubted_by: suspicions } = gossip
  return (
    <>
      {suspicions.length === 0 ? (
        <Badge tone="good" title={`It sees ${plural(count, 'node')}, itself included`}>
          alive
        </Badge>
      ) : undefined}
      {suspicions.map(({ node, state, incarnation: known }) => (
        <Badge
          key={node}
          tone={state === 'dead' ? 'bad' : 'warn'}
          title={`The last incarnation that it knows is ${known}`}
        >
          {state === 'dead' ? `declared dead by ${node}` : `suspected by ${node}`}
        </Badge>
      ))}{' '}
      {incarnation}
    </>
  )
}
