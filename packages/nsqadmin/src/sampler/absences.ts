// The nodes that the figures lack.

import { missedNodes } from '@tsq/admin'

import type { Absence } from '../api.ts'
import type { Sampler } from './sampler.ts'
import { nodeReports } from './warnings.ts'

/** Each is listed until it returns or is forgotten, or until other nodes have taken its messages over. */
export function absencesOf(sampler: Pick<Sampler, 'nodes' | 'problems' | 'departed'>): Absence[] {
  const byNode = new Map<string, Absence>()
  const replications = nodeReports(sampler).map(({ replication }) => replication)
  const hasLocal = replications.some((one) => one?.replicated_topics !== undefined)
  for (const { node, message } of missedNodes(replications, hasLocal))
    byNode.set(node, { node, reason: message, since: null, has_left: false })
  for (const { node, kind, error, since } of sampler.problems)
    if (kind === 'nsqd') byNode.set(node, { node, reason: error, since, has_left: false })
  for (const [node, since] of sampler.departed)
    byNode.set(node, { node, reason: 'it has left discovery', since, has_left: true })
  return [...byNode.keys()].toSorted().map((node) => byNode.get(node)!)
}
