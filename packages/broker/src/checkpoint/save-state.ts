import type { Steps } from '../steps.ts'
import { CheckpointChain } from './chain.ts'
import { SaveWaiters } from './save-waiters.ts'

/** The progress of one channel's checkpoints. `TopicSaver` and `Checkpointer` maintain it. */
export class SaveState {
  /** When the next checkpoint may be written, on the broker's clock. */
  nextMs = 0
  /** How many checkpoints have been written. */
  count = 0
  /** How many of them were given to the replica as a whole. */
  wholeCount = 0
  /** How many whole checkpoints the replica is having encoded. It gets no changes meanwhile. */
  replicaEncodings = 0
  readonly file = new CheckpointChain()
  readonly replica = new CheckpointChain()
  /** Neither the checkpoint on disk nor one that is being written lists a message from here on as pending. */
  listedEnd = Infinity
  /** How many callers have handed a checkpoint to the background. It must then be durable, and is not routine. */
  awaitedCount = 0
  /**
   * The end of the log at the last operation that was confirmed as durable. Checkpoints are synced as long as the log has
   * older messages: a power cut can destroy one that is not, which would bring back what the operation removed.
   */
  confirmedEnd = 0
  /** Whether a background sync of the file is waiting to start. */
  isSyncQueued = false
  /** The paused flag in the last checkpoint. */
  isPaused = false
  /** The checkpoint that is being written. */
  current: Steps<void> | undefined
  readonly waiters = new SaveWaiters()
}
