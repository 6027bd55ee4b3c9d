// Do the JSON pointers of a topic's settings match its messages?

import { type AdviceFor, finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  targetOf,
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

const EFFECTS = new Map([
  ['order_by', 'are not ordered'],
  ['fair_by', 'share one queue'],
  ['dedupe_by', 'are not deduplicated'],
])

export function pointerFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.unmatched_pointers),
    ({ topic, channel, setting, pointer }) => `${topic} ${channel} ${setting} ${pointer}`,
  )
  return Array.from(groups.values(), (group): TopicFinding => {
    const first = group[0]!
    const { topic, setting, pointer } = first
    const near = group.find((one) => one.near_match !== undefined)?.near_match
    // Messages without a key go to every partition, so one leader may get only those.
    const leaders = nodes.filter(({ topics }) =>
      topics.get(topic)?.partitions?.some(({ depth }) => depth !== undefined),
    )
    const active = leaders[0]?.topics.get(topic)?.partitions?.filter((one) => !one.retired) ?? []
    const found = finding('POINTER_UNMATCHED', {
      level: near === undefined && group.length < leaders.length ? 'notice' : 'warning',
      cause: `${setting}=${pointer} of ${nameOf(first)} matches none of ${totalOf(group, 'message')} sampled on ${nodesOf(group)}, the last ${waitText(lastAgeOf(group))} ago, so they ${EFFECTS.get(setting) ?? 'are not covered'}`,
      ...adviceFor(first, near, active.length > 1),
      link: `${linkOf(first)}?view=settings`,
    })
    return { ...found, topic }
  })
}

function adviceFor(
  unmatched: { readonly topic: string; readonly channel: string; readonly setting: string },
  near: string | undefined,
  hasFixedKeys: boolean,
): AdviceFor<'POINTER_UNMATCHED'> {
  const { topic, setting } = unmatched
  if (hasFixedKeys && setting !== 'fair_by')
    return { advice: 'partitioned', topic, setting, pointer: near ?? 'off' }
  const facts = { ...targetOf(unmatched), setting }
  return near === undefined
    ? { advice: 'absent', ...facts }
    : { advice: 'similar', ...facts, pointer: near }
}
