import type { FlowSnapshot } from '../../responses/stats/flow.ts'
import { countText, type Finding, groupBy, listed, topicLink } from '../finding.ts'
import type { NodeReport } from '../report.ts'

/** How many findings of one code and level are spelled out. */
const MAX_PER_KIND = 12

/** An item of a node's `flow`, and where it is from. */
export type Observed<T> = T & { readonly node: NodeReport; readonly topic: string }

export interface TopicFinding extends Finding {
  readonly topic: string
}

interface Target {
  readonly topic: string
  /** Empty for the topic itself. */
  readonly channel: string
}

export function observed<T>(
  nodes: readonly NodeReport[],
  itemsOf: (flow: FlowSnapshot) => readonly T[] | undefined,
): Observed<T>[] {
  const all: Observed<T>[] = []
  for (const node of nodes) {
    for (const flow of node.flow ?? []) {
      for (const item of itemsOf(flow) ?? []) all.push({ node, topic: flow.topic_name, ...item })
    }
  }
  return all
}

export function nodesOf(group: readonly Observed<object>[]): string {
  return listed([...new Set(group.map(({ node }) => node.address))])
}

/** The sum of the counts, with its noun. */
export function totalOf(group: readonly { readonly count: number }[], noun: string): string {
  const total = group.reduce((sum, { count }) => sum + count, 0)
  return `${countText(total)} ${noun}${total === 1 ? '' : 's'}`
}

export function lastAgeOf(group: readonly { readonly last_age_ms: number }[]): number {
  return group.reduce((least, one) => Math.min(least, one.last_age_ms), Infinity)
}

export function nameOf({ topic, channel }: Target): string {
  return channel === '' ? `topic ${topic}` : `channel ${channel} of ${topic}`
}

export function linkOf({ topic, channel }: Target): string {
  return channel === '' ? topicLink(topic) : `${topicLink(topic)}/${encodeURIComponent(channel)}`
}

export function commandOf(verb: string, { topic, channel }: Target): string {
  return channel === '' ? `tsq topic ${verb} ${topic}` : `tsq channel ${verb} ${topic} ${channel}`
}

/** Sums up what exceeds the limit. Notices never displace an error. */
export function limited(findings: readonly TopicFinding[]): Finding[] {
  return [...groupBy(findings, ({ code, level }) => `${code} ${level}`).values()].flatMap(
    (kind) => {
      const shown: Finding[] = kind.slice(0, MAX_PER_KIND)
      const left = kind.slice(MAX_PER_KIND)
      if (left.length === 0) return shown
      const { code, level } = left[0]!
      const topics = listed([...new Set(left.map(({ topic }) => topic))])
      const cause = `${left.length} more findings like ${code} are not shown, for ${topics}`
      return [...shown, { code, level, cause, next: 'Resolve the others first.' }]
    },
  )
}
