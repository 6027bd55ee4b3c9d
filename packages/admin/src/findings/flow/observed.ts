import type { FlowSnapshot } from '../../responses/stats/flow.ts'
import { countText, type Finding, listed, topicLink } from '../finding.ts'
import type { NodeReport } from '../report.ts'
import { repeats, SIDE_EFFECT } from './recurrence.ts'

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

/** The facts that advice needs for a command on a topic or channel. */
export function targetOf({ topic, channel }: Target): { kind: string; target: string } {
  return channel === ''
    ? { kind: 'topic', target: topic }
    : { kind: 'channel', target: `${topic} ${channel}` }
}

/** A run that is longer than this is more than one mistake or one failover. */
const RECURRING_MS = 15_000
/** nsqd ends a run after this long without an event. */
const RUN_GAP_MS = 60_000

export function keepsRecurring(run: {
  readonly first_age_ms: number
  readonly last_age_ms: number
  readonly recurrence_ages_ms?: readonly number[] | undefined
}): boolean {
  if (repeats(run.recurrence_ages_ms ?? [], SIDE_EFFECT)) return true
  return run.last_age_ms < RUN_GAP_MS && run.first_age_ms - run.last_age_ms > RECURRING_MS
}
