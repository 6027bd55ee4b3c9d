// Was anything discarded?

import type { DiscardSnapshot } from '../../responses/stats/flow.ts'
import { finding, type Finding, groupBy, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  targetOf,
  keepsRecurring,
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  type Observed,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

/** After this long a loss is a notice, until the node restarts. */
const RECENT_LOSS_MS = 3_600_000

export function discardFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = groupBy(
    observed(nodes, (flow) => flow.discards).filter(
      (one) => !isDeadLetterDrop(one) || keepsRecurring(one),
    ),
    ({ topic, channel, reason }) => `${topic} ${channel} ${reason}`,
  )
  return Array.from(groups.values(), (group) => ({ ...findingOf(group), topic: group[0]!.topic }))
}

/** An operator, `max_dead` or the letters' own limits have asked for that. It matters only if it goes on. */
function isDeadLetterDrop({ topic, channel, reason }: Observed<DiscardSnapshot>): boolean {
  return reason === 'dropped' && channel === 'kept' && topic.endsWith('.dead')
}

function findingOf(group: readonly Observed<DiscardSnapshot>[]): Finding {
  const first = group[0]!
  const { topic, reason } = first
  const ageMs = lastAgeOf(group)
  const name = nameOf(first)
  const messages = `${totalOf(group, 'message')} on ${nodesOf(group)}, the last ${waitText(ageMs)} ago`
  const link = linkOf(first)
  if (reason === 'lost') {
    return finding('MESSAGES_LOST', {
      link,
      level: ageMs < RECENT_LOSS_MS ? 'error' : 'notice',
      cause: `${name} has lost ${messages}: they could not be read from the disk`,
      advice: 'disk',
    })
  }
  const isInMemory =
    reason === 'dropped' && [topic, first.channel].some((one) => one.endsWith('#ephemeral'))
  const why =
    reason === 'expired'
      ? 'they expired by their ttl'
      : 'they were dropped by max_depth, an ephemeral limit, sampling or an operator, or a restart found their segment deleted'
  return finding('MESSAGES_DISCARDED', {
    link,
    cause: `${name} has discarded ${messages}: ${why}`,
    // Losing messages is what an ephemeral channel is for.
    isOngoing: !isInMemory && group.some(keepsRecurring),
    advice: isInMemory ? 'ephemeral' : 'limit',
    ...targetOf(first),
  })
}
