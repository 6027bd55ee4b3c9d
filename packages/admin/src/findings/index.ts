import { withServerNames } from './faults/server-names.ts'
import { type FaultDiagnosis, verdictOf } from './faults/verdict.ts'
import { bySeverity, type Finding, withCommonAdvice } from './finding.ts'
import { flowFindings } from './flow/index.ts'
import { gossipFindings } from './gossip.ts'
import { lossFindings } from './losses.ts'
import { memberFindings, sharedNameFindings } from './members.ts'
import { natsFindings } from './nats.ts'
import { clockFindings, nodeFindings, type Unreachable, unreachableFinding } from './nodes.ts'
import type { Queue } from './queues.ts'
import { missingServers, replicationFindings } from './replication.ts'
import type { NodeReport } from './report.ts'
import { releaseFindings } from './releases.ts'
import { resourceFindings } from './resources.ts'
import { scheduleFindings, topicFindings } from './topics.ts'

const OUTAGES = new Set(['NO_QUORUM', 'NO_LEADER', 'PARTITION_STALLED', 'UNREACHABLE'])
const SILENCES = new Set(['GOSSIP_SPLIT', 'NO_LEADER', 'NODE_ABSENT', 'PARTITION_STALLED'])

/**
 * The findings about nodes, NATS, partitions, messages and schedules, the most serious first.
 *
 * @param reports of the nodes that responded.
 * @param queues their totals.
 * @param maxUnconsumedMs after how long a topic without a channel is an error.
 */
export function clusterFindings(
  reports: readonly NodeReport[],
  unreachable: readonly Unreachable[],
  queues: readonly Queue[] = [],
  maxUnconsumedMs = Infinity,
): Finding[] {
  const nodes = withServerNames(reports)
  const verdict = verdictOf(nodes)
  const hasGossip = nodes.some(({ gossip }) => gossip !== undefined)
  const symptoms = [
    ...unreachable.map((one) =>
      unreachableFinding(one, verdict.witnesses.get(one.node), hasGossip),
    ),
    ...sharedNameFindings(nodes),
    ...memberFindings(nodes),
    ...replicationFindings(nodes, verdict.witnesses),
    ...natsFindings(nodes),
    ...gossipFindings(nodes, verdict.witnesses),
    ...lossFindings(nodes),
    ...nodes.flatMap(nodeFindings),
    ...resourceFindings(nodes),
    ...clockFindings(nodes),
    ...releaseFindings(nodes),
    ...topicFindings(nodes),
    ...flowFindings(nodes, queues, maxUnconsumedMs),
    ...scheduleFindings(nodes),
  ]
  return bySeverity(explained(symptoms, verdict, missingServers(nodes)))
}

/** Puts the part at fault first, and withdraws the advice that would take a silent process for a failed one. */
function explained(
  symptoms: readonly Finding[],
  { findings, brokenNetwork, untouchedServers }: FaultDiagnosis,
  missing: readonly string[],
): Finding[] {
  const isExplained = ({ code }: Finding): boolean =>
    code === 'NATS_SERVER_MISSING'
      ? !missing.some((name) => untouchedServers.includes(name))
      : SILENCES.has(code)
  const isOutage = symptoms.some(({ code }) => OUTAGES.has(code))
  return [
    ...findings.map((one): Finding =>
      isOutage && one.level === 'warning' ? { ...one, level: 'error' } : one,
    ),
    ...symptoms.map((one) =>
      brokenNetwork !== undefined && isExplained(one)
        ? withCommonAdvice(one, { advice: 'network', part: brokenNetwork })
        : one,
    ),
  ]
}
