// Was anything discarded?

import type { DiscardSnapshot } from '../../responses/stats/flow.ts'
import { groupBy, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  commandOf,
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
    observed(nodes, (flow) => flow.discards),
    ({ topic, channel, reason }) => `${topic} ${channel} ${reason}`,
  )
  return Array.from(groups.values(), findingOf)
}

function findingOf(group: readonly Observed<DiscardSnapshot>[]): TopicFinding {
  const first = group[0]!
  const { topic, reason } = first
  const ageMs = lastAgeOf(group)
  const name = nameOf(first)
  const messages = `${totalOf(group, 'message')} on ${nodesOf(group)}, the last ${waitText(ageMs)} ago`
  const common = { topic, link: linkOf(first) }
  if (reason === 'lost') {
    return {
      ...common,
      code: 'MESSAGES_LOST',
      level: ageMs < RECENT_LOSS_MS ? 'error' : 'notice',
      cause: `${name} has lost ${messages}: they could not be read from the disk`,
      next: "Check the disk; nsqd's log names the files. Restore a backup, or publish the messages again.",
    }
  }
  const isInMemory =
    reason === 'dropped' && [topic, first.channel].some((one) => one.endsWith('#ephemeral'))
  const flag = isInMemory ? " and nsqd's --mem-queue-size" : ''
  const why =
    reason === 'expired'
      ? 'they expired by their ttl'
      : 'they were dropped by max_depth, an ephemeral limit, sampling or an operator, or a restart found their segment deleted'
  return {
    ...common,
    code: 'MESSAGES_DISCARDED',
    level: 'notice',
    cause: `${name} has discarded ${messages}: ${why}`,
    next: `If that is not intended, add consumers or change the limit: see "${commandOf('show', first)}"${flag}.`,
  }
}
