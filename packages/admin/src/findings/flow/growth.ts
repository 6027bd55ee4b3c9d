// Backlogs that keep growing for a reason that is only a notice by itself.

import { isEphemeralName, isRecordTopic } from '@tsq/protocol'

import type { StallReason } from '../../responses/stats/flow.ts'
import { finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  linkOf,
  nameOf,
  nodesOf,
  observed,
  targetOf,
  type TopicFinding,
  totalOf,
} from './observed.ts'

const MAY_BE_INTENDED: ReadonlySet<string> = new Set<StallReason>([
  'no_channel',
  'no_consumer',
  'paused',
  'rate',
  'busy',
  'busy_key',
  'one_per_key',
])

/** An ephemeral backlog is bounded, and dead letters and records are meant to stay. */
export function mayGrow(topic: string, channel: string): boolean {
  if (isEphemeralName(topic) || isEphemeralName(channel)) return true
  return channel === 'kept' && (topic.endsWith('.dead') || isRecordTopic(topic))
}

export function growthFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const growing = observed(nodes, (flow) => flow.stalls).filter(
    ({ topic, channel, reason, growing_ms: ms }) =>
      ms !== undefined && MAY_BE_INTENDED.has(reason) && !mayGrow(topic, channel),
  )
  const groups = Map.groupBy(growing, ({ topic, channel }) => `${topic} ${channel}`)
  return Array.from(groups.values(), (group) => {
    const first = group[0]!
    const ms = Math.max(...group.map((one) => one.growing_ms!))
    const found = finding('FALLING_BEHIND', {
      cause: `the backlog of ${nameOf(first)} has grown on ${nodesOf(group)} for ${waitText(ms)}, to ${totalOf(group, 'message')} (${first.reason.replaceAll('_', ' ')})`,
      isOngoing: true,
      advice: 'expect',
      ...targetOf(first),
      link: linkOf(first),
    })
    return { ...found, topic: first.topic }
  })
}
