import type { Steps } from '../base/steps.ts'
import { CheckpointChain } from './chain.ts'
import { SaveWaiters } from './save-waiters.ts'

/** The progress of one channel's checkpoints. `TopicSaver` and `Checkpointer` maintain it. */
export class SaveState {
  /** When the next checkpoint may be written, on the broker's clock. */
  nextMs = 0
  /** How many checkpoints have been written. */
  count = 0
  /** How many checkpoints were given to the replica as a whole. */
  wholeCount = 0
  /** How many whole checkpoints the replica is having encoded. It gets no changes meanwhile. */
  replicaEncodings = 0
  /** Called, and then forgotten, when one of those encodings has ended. */
  afterReplicaEncoding: (() => void)[] = []
  readonly file = new CheckpointChain()
  readonly replica = new CheckpointChain()
  /** Neither the checkpoint on disk nor one that is being written lists a message from here on as pending. */
  listedEnd = Infinity
  /** How many callers have handed a checkpoint to the background. Such a checkpoint must be durable. */
  awaitedCount = 0
  /**
   * The end of the log at the last operation that was confirmed as durable. In a synced log,
   * checkpoints are synced before they count as written as long as the log has older messages.
   */
  confirmedEnd = 0
  /** How many of those operations wait for a checkpoint now. */
  durableWaits = 0
  /** How many saves of workers' responses wait for a checkpoint (`part/response-save.ts`). */
  responseWaits = 0
  /** Whether responses were saved since the last periodic checkpoint, so that more will probably follow. */
  hasSavedResponses = false
  /** Set while the checkpoint that is being written waits for the successors of moved messages. */
  pause: { onEnd: (() => void) | undefined } | undefined
  /** The paused flag in the last checkpoint. */
  isPaused = false
  /** The checkpoint that is being written. */
  current: Steps<void> | undefined
  readonly waiters = new SaveWaiters()
}
