// Are a topic's settings in force?

import { groupBy, listed, topicLink, waitText } from '../finding.ts'
import type { NodeReport, TopicReport } from '../report.ts'
import {
  commandOf,
  lastAgeOf,
  linkOf,
  nameOf,
  nodesOf,
  observed,
  type TopicFinding,
  totalOf,
} from './observed.ts'

/** How many nodes a finding about settings names. */
const MAX_DIFFERING = 3
const EFFECTS = new Map([
  ['order_by', 'are not ordered'],
  ['fair_by', 'share one queue'],
  ['dedupe_by', 'are not deduplicated'],
])

export function pointerFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = groupBy(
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
    return {
      topic,
      code: 'POINTER_UNMATCHED',
      level: near === undefined && group.length < leaders.length ? 'notice' : 'warning',
      cause: `${setting}=${pointer} of ${nameOf(first)} matches none of ${totalOf(group, 'message')} sampled on ${nodesOf(group)}, the last ${waitText(lastAgeOf(group))} ago, so they ${EFFECTS.get(setting) ?? 'are not covered'}`,
      next:
        leaders.length > 0 && setting !== 'fair_by'
          ? fixedPointerAdvice(setting, near)
          : near === undefined
            ? `Point it at a string or number that the JSON bodies have, or turn it off: ${commandOf('set', first)} ${setting}=off`
            : `They have a similar field. Correct the producers, or run: ${commandOf('set', first)} ${setting}=${near}`,
      link: `${linkOf(first)}?view=settings`,
    }
  })
}

function fixedPointerAdvice(setting: string, near: string | undefined): string {
  const other = near === undefined ? `another ${setting}` : `${setting}=${near}`
  return `A partitioned topic cannot change ${setting}. Make the producers send that field, or move them to a new topic with ${other}`
}

export function differenceFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const firsts = new Map<string, TopicReport>()
  const differing = new Set<string>()
  for (const { topics } of nodes) {
    for (const report of topics.values()) {
      const first = firsts.get(report.topic_name)
      if (first === undefined) firsts.set(report.topic_name, report)
      else if (first.settings_fingerprint !== report.settings_fingerprint)
        differing.add(report.topic_name)
    }
  }
  return Array.from(differing, (topic) => differenceOf(nodes, topic))
}

function differenceOf(nodes: readonly NodeReport[], topic: string): TopicFinding {
  const groups = groupBy(
    nodes.filter(({ topics }) => topics.has(topic)),
    ({ topics }) => topics.get(topic)!.settings_fingerprint,
  )
  const [, ...smaller] = [...groups.values()].toSorted((a, b) => b.length - a.length)
  const differing = (groups.get(undefined) ?? smaller.flat()).map(({ address }) => address)
  const more = differing.length - MAX_DIFFERING
  const where = differing.slice(0, MAX_DIFFERING).join(', ') + (more > 0 ? ` and ${more} more` : '')
  const cause = groups.has(undefined)
    ? `topic ${topic} has settings on some nodes, but none on ${where}`
    : `topic ${topic} has different settings on ${where}`
  const names = differingNames(Array.from(groups.values(), ([node]) => node!.topics.get(topic)!))
  return {
    topic,
    code: 'SETTINGS_DIFFER',
    level: 'notice',
    cause: names.length === 0 ? cause : `${cause}: ${listed(names)}`,
    next: `Compare them with "tsq topic show ${topic}", and set them again.`,
    link: `${topicLink(topic)}?view=settings`,
  }
}

/** Leaves out the nodes that report only one fingerprint for all settings. */
function differingNames(reports: readonly TopicReport[]): string[] {
  const known = reports
    .filter((one) => one.settings_fingerprint === undefined || one.setting_hashes !== undefined)
    .map((one) => one.setting_hashes ?? [])
  const rows = known.flat().filter((row) => !known.every((hashes) => hashes.includes(row)))
  return [...new Set(rows.map((row) => row.split('=')[0]!))]
}
