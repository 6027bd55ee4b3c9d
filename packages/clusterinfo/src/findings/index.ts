import type { Finding } from './finding.ts'
import { gossipFindings } from './gossip.ts'
import { natsFindings } from './nats.ts'
import { clockFindings, nodeFindings, type Unreachable, unreachableFinding } from './nodes.ts'
import { replicationFindings } from './replication.ts'
import type { NodeReport } from './report.ts'
import { scheduleFindings, topicFindings } from './topics.ts'

const LEVELS: readonly Finding['level'][] = ['error', 'warning', 'notice', 'done']

/**
 * The findings about nodes, NATS, partitions and schedules, the most serious first.
 *
 * @param nodes those that responded.
 */
export function clusterFindings(
  nodes: readonly NodeReport[],
  unreachable: readonly Unreachable[],
): Finding[] {
  return [
    ...unreachable.map(unreachableFinding),
    ...replicationFindings(nodes),
    ...natsFindings(nodes),
    ...gossipFindings(nodes),
    ...nodes.flatMap(nodeFindings),
    ...clockFindings(nodes),
    ...topicFindings(nodes),
    ...scheduleFindings(nodes),
  ].toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
}
