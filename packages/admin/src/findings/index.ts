import type { Finding } from './finding.ts'
import { flowFindings } from './flow/index.ts'
import { gossipFindings } from './gossip.ts'
import { natsFindings } from './nats.ts'
import { clockFindings, nodeFindings, type Unreachable, unreachableFinding } from './nodes.ts'
import type { Queue } from './queues.ts'
import { replicationFindings } from './replication.ts'
import type { NodeReport } from './report.ts'
import { resourceFindings } from './resources.ts'
import { scheduleFindings, topicFindings } from './topics.ts'

const LEVELS: readonly Finding['level'][] = ['error', 'warning', 'notice', 'done']

/**
 * The findings about nodes, NATS, partitions, messages and schedules, the most serious first.
 *
 * @param nodes those that responded.
 * @param queues their totals.
 * @param maxUnconsumedMs after how long a topic without a channel is an error.
 */
export function clusterFindings(
  nodes: readonly NodeReport[],
  unreachable: readonly Unreachable[],
  queues: readonly Queue[] = [],
  maxUnconsumedMs = Infinity,
): Finding[] {
  return [
    ...unreachable.map(unreachableFinding),
    ...replicationFindings(nodes),
    ...natsFindings(nodes),
    ...gossipFindings(nodes),
    ...nodes.flatMap(nodeFindings),
    ...resourceFindings(nodes),
    ...clockFindings(nodes),
    ...topicFindings(nodes),
    ...flowFindings(nodes, queues, maxUnconsumedMs),
    ...scheduleFindings(nodes),
  ].toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
}
