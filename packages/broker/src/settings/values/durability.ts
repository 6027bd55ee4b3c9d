import type { Setting } from './kinds.ts'

/** The levels of durability, lowest first. Only `--ack-after` offers `memory`. */
export type Level = 'memory' | 'written' | 'synced' | 'replicated'

const CHOICES = ['written', 'synced', 'replicated'] as const

/** `unset` leaves the level to the node: see `part/level.ts`. */
export const durability: Setting<(typeof CHOICES)[number] | 'unset'> = {
  name: 'durability',
  default: 'unset',
  allowed: 'written, synced or replicated',
  doc: 'what nsqd does before it confirms a publish or another change. A topic of jobs or events is synced by default, or replicated if the node replicates; other topics follow --ack-after and --replicated-topics. A topic that is replicated stays so',
  read: (raw) =>
    typeof raw === 'string' ? CHOICES.find((one) => one === raw.trim().toLowerCase()) : undefined,
  write: (value) => (value === 'unset' ? null : value),
}
