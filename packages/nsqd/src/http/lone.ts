import type { HttpHost } from './host.ts'

/**
 * Whether a node that gossips is the whole cluster. One that has a node to join, or remembers a failed one, is not: its
 * clients would change addresses whenever the others are down.
 */
export function isLone({
  options,
  gossip,
  replication,
}: Pick<HttpHost, 'options' | 'gossip' | 'replication'>): boolean {
  return (
    gossip?.directory.nodes.size === 1 &&
    options.gossipJoin.length === 0 &&
    replication === undefined
  )
}
