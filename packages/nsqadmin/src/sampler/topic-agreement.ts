// Compares the nodes' reports of a topic: its partitions, and whether its settings agree.

import { mergePartitions, type PartitionSummary, partitionWarnings } from '@tsq/clusterinfo'

import type { Warning } from '../api.ts'
import type { NodeTopics } from './node-topics.ts'

export interface ReportingNode {
  readonly address: string
  readonly topics: Pick<NodeTopics, 'has' | 'fingerprints' | 'partitions'>
}

/** How many nodes a warning names. */
const MAX_NAMED = 3

/** Empty unless the topic is partitioned. */
export function partitionsOf(nodes: readonly ReportingNode[], topic: string): PartitionSummary[] {
  return mergePartitions(nodes.flatMap(({ topics }) => topics.partitions.get(topic) ?? []))
}

export function partitionProblems(nodes: readonly ReportingNode[]): Warning[] {
  const names = new Set(nodes.flatMap(({ topics }) => [...topics.partitions.keys()]))
  return [...names].flatMap((topic) => {
    const link = `/topics/${encodeURIComponent(topic)}`
    const texts = partitionWarnings(topic, partitionsOf(nodes, topic))
    return texts.map((text): Warning => ({ level: 'error', text, link }))
  })
}

export function settingsWarnings(nodes: readonly ReportingNode[]): Warning[] {
  const names = new Set(nodes.flatMap(({ topics }) => [...topics.fingerprints.keys()]))
  return [...names].flatMap((topic): Warning[] => {
    const groups = new Map<string | undefined, string[]>()
    for (const { address, topics } of nodes) {
      const fingerprint = topics.fingerprints.get(topic)
      if (topics.has(topic)) groups.set(fingerprint, [...(groups.get(fingerprint) ?? []), address])
    }
    if (groups.size < 2) return []
    const [, ...smaller] = [...groups.values()].toSorted((a, b) => b.length - a.length)
    const differing = groups.get(undefined) ?? smaller.flat()
    const more = differing.length - MAX_NAMED
    const where = differing.slice(0, MAX_NAMED).join(', ') + (more > 0 ? ` and ${more} more` : '')
    const text = groups.has(undefined)
      ? `topic ${topic} has settings on some nodes, but none on ${where}`
      : `topic ${topic} has different settings on ${where}`
    return [{ level: 'warning', text, link: `/topics/${encodeURIComponent(topic)}?view=settings` }]
  })
}
