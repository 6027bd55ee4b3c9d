import type { DeliveryGate } from '../part/delivery-gate.ts'
import type { Durability } from '../part/durability.ts'
import type { PartState } from '../part/part-state.ts'
import type { TopicSaver } from '../part/topic-saver.ts'
import type { Intake } from '../publishing/intake.ts'
import type { Leadership } from '../storage/leadership.ts'
import type { Moves } from '../storage/moves.ts'

/** What the schedules need of their log. */
export interface ScheduledPart extends PartState {
  readonly intake: Intake
  readonly saver: TopicSaver
  readonly moves: Moves
  readonly gate: DeliveryGate
  readonly durability: Durability
  readonly leadership: Leadership | undefined
  readonly isExiting: boolean
  commit(): void
  deleteUnneeded(): void
}

/**
 * Whether this node is sure to be the log's only writer now. It is not while the log opens or moves into
 * a shard, or without a partition's mandate. A restored log takes no writes at all.
 */
export function mayWrite({ kind, gate }: Pick<ScheduledPart, 'kind' | 'gate'>): boolean {
  return kind !== 'restored' && gate.servesLeases
}
