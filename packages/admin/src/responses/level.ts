import { text } from './fields.ts'

/** The fields in which a node reports a topic's level of durability. */
export const level = {
  durability: text(
    'What this node does before it confirms a change to the topic: `memory`, `written`, `synced` or `replicated`.',
  ),
  durability_gap: text(
    'Why this node cannot keep the level that the topic asks for. It refuses publishes meanwhile.',
  ),
}
