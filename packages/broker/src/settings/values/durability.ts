import type { Setting } from './kinds.ts'

/** The levels of durability, lowest first. Only `--ack-after` offers `memory`. */
export type Level = 'memory' | 'written' | 'synced' | 'replicated'

const CHOICES = ['written', 'synced', 'replicated'] as const

/** `unset` leaves the level to the node: see `part/level.ts`. */
export const durability: Setting<(typeof CHOICES)[number] | 'unset'> = {
  name: 'durability',
  default: 'unset',
  allowed: 'written, synced or replicated',
  doc: 'what nsqd does before it confirms a publish or another change. By default a topic is synced, or replicated if the node replicates; --ack-after and --replicated-topics change that default, except for topics of jobs or events. A topic that is replicated stays so',
  read: (raw) =>
    typeof raw === 'string' ? CHOICES.find((one) => one === raw.trim().toLowerCase()) : undefined,
  write: (value) => (value === 'unset' ? null : value),
}
