// Channels that `hold_until` stops.

import type { SettingSource, TimedPauseSnapshot } from '../../responses/stats/flow.ts'
import { DAY_MS, finding, waitText } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import {
  linkOf,
  nameOf,
  nodesOf,
  type Observed,
  observed,
  targetOf,
  type TopicFinding,
  totalOf,
} from './observed.ts'

/** A handler that holds its queue for longer has probably passed a wrong value. */
const MAX_PLAUSIBLE_MS = DAY_MS

const SOURCES: Readonly<Record<SettingSource, string>> = {
  application: 'an application',
  operator: 'an operator',
  configuration: 'the configuration file',
}

export function sourceText(source: string): string {
  return Object.hasOwn(SOURCES, source) ? SOURCES[source as SettingSource] : source
}

export function timedPauseFindings(nodes: readonly NodeReport[]): TopicFinding[] {
  const groups = Map.groupBy(
    observed(nodes, (flow) => flow.timed_pauses).toSorted((a, b) => b.left_ms - a.left_ms),
    (one) => `${one.topic} ${one.channel} ${one.set_by} ${one.scope}`,
  )
  return Array.from(groups.values(), findingOf)
}

/** @param group has the longest first. */
function findingOf(group: readonly Observed<TimedPauseSnapshot>[]): TopicFinding {
  const first = group[0]!
  const { topic, channel, until, left_ms: leftMs, set_by: source, scope } = first
  const isSuspect = source === 'application' && leftMs > MAX_PLAUSIBLE_MS
  const found = finding('PAUSED', {
    level: isSuspect && group.some(({ count }) => count > 0) ? 'warning' : 'notice',
    cause: `${nameOf(first)} is held on ${nodesOf(group)} until ${until}, for another ${waitText(leftMs)}, with ${totalOf(group, 'message')} waiting: ${sourceText(source)} has set hold_until`,
    advice: source === 'configuration' ? 'configured_hold' : 'hold',
    ...targetOf({ topic, channel: scope === 'topic' ? '' : channel }),
    link: linkOf(first),
  })
  return { ...found, topic }
}
