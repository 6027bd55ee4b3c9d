// Can the filters of a topic's channels read their fields?

import { finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

/** Fewer messages may be unreadable by chance. */
const MIN_MISSES = 10

export function filterFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.missing_filter_fields),
    ({ topic, channel, reason, field }) => `${topic} ${channel} ${reason} ${field}`,
  )
  return Array.from(groups.values(), (group): TopicFinding => {
    const first = group[0]!
    const { topic, channel, field, reason, skipped } = first
    const near = group.find((one) => one.near_match !== undefined)?.near_match
    const count = group.reduce((sum, one) => sum + one.count, 0)
    // A field or a value that no recent message has may belong to a rare type of event. Only a
    // similar field in those messages shows that the filter is wrong.
    const mayBeRare = reason === 'absent' || reason === 'no_match'
    const skipsAll =
      skipped && !mayBeRare && count >= MIN_MISSES && group.every((one) => one.affects_all)
    const why = describe(reason, field)
    const hint = near === undefined ? '' : `; they have ${near}`
    const found = finding('FILTER_FIELD_MISSING', {
      level: skipsAll || near !== undefined ? 'warning' : 'notice',
      cause: `the filter of ${nameOf(first)} has ${skipped ? 'skipped' : 'not excluded'} ${totalOf(group, 'message')} ${why}${hint} (on ${nodesOf(group)}, the last ${waitText(lastAgeOf(group))} ago)`,
      advice: 'correct',
      target: `${topic} ${channel}`,
      link: `${linkOf(first)}?view=settings`,
    })
    return { ...found, topic }
  })
}

/** Only a notice, since a topic may have types of event that no service needs yet. */
export function unmatchedFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.unmatched_messages),
    ({ topic }) => topic,
  )
  return Array.from(groups, ([topic, group]): TopicFinding => {
    const found = finding('MESSAGES_UNMATCHED', {
      cause: `topic ${topic} has had ${totalOf(group, 'message')} that no channel's filter accepted (on ${nodesOf(group)}, the last ${waitText(lastAgeOf(group))} ago)`,
      advice: 'compare',
      topic,
      link: linkOf({ topic, channel: '' }),
    })
    return { ...found, topic }
  })
}

function describe(reason: string, field: string): string {
  if (reason === 'not_json') return `whose body is not JSON, and so has no ${field}`
  if (reason === 'nested') return `whose ${field} is an object or an array`
  if (reason === 'no_match') return `and matched none; check its values for ${field}`
  return `without ${field}, and has recently seen none with it`
}
