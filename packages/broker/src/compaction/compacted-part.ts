import type { TopicSaver } from '../checkpoint/topic-saver.ts'
import type { Past } from '../history/past.ts'
import type { PartState } from '../topic/part-state.ts'

/** What compaction needs of a topic part. */
export interface CompactedPart extends PartState {
  readonly past: Past
  readonly saver: TopicSaver
  deleteUnneeded(): void
}
