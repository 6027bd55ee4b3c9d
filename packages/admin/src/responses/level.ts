import { text } from './fields.ts'

const LEVELS = ['memory', 'written', 'synced', 'replicated'] as const

/** The lowest of the levels that nodes report. Undefined if a node reports none, which proves nothing. */
export function lowestLevel(
  levels: readonly (string | undefined)[],
): (typeof LEVELS)[number] | undefined {
  return levels.includes(undefined) ? undefined : LEVELS.find((one) => levels.includes(one))
}

/** The fields in which a node reports a topic's level of durability. */
export const level = {
  durability: text(
    'What this node does before it confirms a change to the topic: `memory`, `written`, `synced` or `replicated`.',
  ),
  durability_gap: text(
    'Why this node cannot keep the level that the topic asks for. It refuses publishes meanwhile.',
  ),
}
