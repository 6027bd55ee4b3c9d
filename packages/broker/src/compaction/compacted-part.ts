import type { CompactedChannel } from '../channel/interfaces.ts'
import type { TopicSaver } from '../part/topic-saver.ts'
import type { LogCleaner } from '../history/log-cleaner.ts'
import type { Moves } from '../storage/moves.ts'
import type { Retention } from '../history/retention.ts'
import type { SequenceSet } from '../window/sequence-set.ts'
import type { PartState } from '../part/part-state.ts'

/** What compaction needs of a topic part. */
export interface CompactedPart extends PartState<CompactedChannel> {
  readonly cleaner: LogCleaner
  readonly moves: Moves
  readonly retention: Retention
  readonly schedules: { readonly kept: { readonly all: readonly SequenceSet[] } } | undefined
  readonly saver: TopicSaver
  /** Set for a log of dead letters or records. */
  readonly kept: { readonly expendableMs: number; discardOldest(cause: string): void } | undefined
  deleteUnneeded(): void
}
