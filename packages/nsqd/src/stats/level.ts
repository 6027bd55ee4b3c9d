import type { Level, Topic } from '@tsq/broker'

/** The level at which a node confirms a topic's changes, and why that is too low if it is. */
export function levelOf({ own, router }: Topic): { durability: Level; durability_gap?: string } {
  if (router !== undefined) return { durability: 'replicated' }
  const { kept, refusal } = own.level
  return { durability: kept, ...(refusal && { durability_gap: refusal.message }) }
}
