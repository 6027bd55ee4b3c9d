import type { TopicSummary } from '@tsq/admin/api'

/** A topic's level of durability, for a table. */
export function levelText({ durability, durabilityGap }: TopicSummary): string {
  return durabilityGap === undefined ? (durability ?? '?') : 'refusing'
}

/** The same in a sentence. Empty if a node does not report the level. */
export function levelLines({
  durability,
  durabilityGap,
}: Pick<TopicSummary, 'durability' | 'durabilityGap'>): string[] {
  if (durabilityGap !== undefined) return ['', `a node refuses publishes: ${durabilityGap}`]
  return durability === undefined ? [] : ['', `durability in effect: ${durability}`]
}
