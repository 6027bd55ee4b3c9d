// Decides how a channel is saved: as a whole checkpoint, or as the changes since the last one.
// See docs/dev/storage.md#checkpoints.

import type { CheckpointedChannel } from '../channel/interfaces.ts'
import type { TopicReplica } from '../log/replicator.ts'
import type { Steps } from '../base/steps.ts'
import type { TopicFolder } from '../storage/topic-folder.ts'
import { type CheckpointChain, encodeWhole, type Store } from '../checkpoint/chain.ts'

/** A channel with more listed messages than this saves only its changes. */
const MAX_SMALL = 1_024
/**
 * A file is rewritten once its changes take up twice the size of its whole checkpoint, plus this
 * much.
 */
const SLACK_BYTES = 64 * 1024

export interface WriteOptions {
  /** Whether the checkpoint must survive a power cut, in a synced log. */
  readonly isDurable: boolean
  /** Whether the checkpoint is a periodic one, which no operation waits for. */
  readonly isRoutine: boolean
  /**
   * Whether to save only the changes even for a small channel, because the channel is being saved
   * many times a second.
   */
  readonly isFrequent: boolean
  onFailure(error: Error): void
  /** Runs between the snapshot of the channel and its write. @throws file system errors. */
  beforeWrite(): Steps<void>
}

/**
 * `unreplicated` means that the file was written but the replica was not, so the save must be
 * repeated before it is confirmed.
 */
export type WriteOutcome = 'written' | 'unreplicated' | 'failed'

export function isSmall(channel: CheckpointedChannel): boolean {
  return channel.checkpoints.listedCount <= MAX_SMALL
}

/** Writes a channel's checkpoint to its file, and then to the replica. */
export function* writeChannel(
  channel: CheckpointedChannel,
  folder: TopicFolder,
  options: WriteOptions,
): Steps<WriteOutcome> {
  const { name, saves } = channel
  const { isDurable, isRoutine } = options
  const attempt = (write: Steps<unknown>): Steps<boolean> => tryWrite(write, saves.file, options)
  if (!options.isFrequent && isSmall(channel)) {
    const parts = yield* encodeWhole(channel.checkpoints, 'plain')
    if (!(yield* attempt(folder.writeChannelInSteps(name, parts, isDurable)))) return 'failed'
    saves.file.end()
    saves.replica.end()
    saves.wholeCount += 1
    folder.replica?.takeChannel(name, parts, isRoutine && !saves.waiters.hasWaiters)
    return 'written'
  }
  const { file } = saves
  const append: Store = (parts) =>
    attempt(
      inOneStep(() =>
        folder.appendToChannel(name, file.whole.bytes + file.added.bytes, parts, isDurable),
      ),
    )
  const replace: Store = (parts) => attempt(folder.writeChannelInSteps(name, parts, isDurable))
  const hasRoom = file.added.bytes < file.whole.bytes * 2 + SLACK_BYTES
  const isAppended =
    hasRoom &&
    folder.canAppendToChannel(name) &&
    file.canContinue(channel.checkpoints) &&
    (yield* file.writeChanges(channel.checkpoints, append))
  if (!isAppended && !(yield* file.writeWhole(channel.checkpoints, 'compact', replace)))
    return 'failed'
  if (folder.replica === undefined) return 'written'
  // Send nothing while a whole checkpoint is being encoded for the replica. That checkpoint is
  // older, and would replace these changes there.
  if (isRoutine && saves.replicaEncodings > 0) return 'unreplicated'
  yield* replicate(channel, folder.replica, isRoutine)
  return 'written'
}

/**
 * Returns whether a write succeeded. Encoding is not part of it, because an exception from there is
 * not a disk failure.
 *
 * Keep this at the top level: V8 gives a nested generator function a new prototype each time that
 * it is created, and every `yield*` on its result then calls the runtime.
 */
function* tryWrite(
  write: Steps<unknown>,
  file: CheckpointChain,
  options: WriteOptions,
): Steps<boolean> {
  try {
    yield* options.beforeWrite()
    yield* write
    return true
  } catch (error) {
    file.end()
    options.onFailure(error as Error)
    return false
  }
}

/**
 * Gives a checkpoint to the replica. A save that an operator or a handover waits for is sent as a
 * whole checkpoint, so that the stream's next reader has no changes to merge.
 */
function* replicate(
  channel: CheckpointedChannel,
  replica: TopicReplica,
  isRoutine: boolean,
): Steps<void> {
  const { name, saves } = channel
  const chain = saves.replica
  if (isRoutine && chain.canContinue(channel.checkpoints)) {
    const add: Store = (parts) => inOneStep(() => replica.takeChannelChanges(name, parts))
    if (yield* chain.writeChanges(channel.checkpoints, add)) {
      // Ask for a whole checkpoint once the changes have grown large. That limits what a reader
      // of the stream has to merge.
      if (chain.added.messages > Math.max(chain.whole.messages, MAX_SMALL)) {
        chain.added.messages = 0
        replica.rewriteChannel(name)
      }
      return
    }
  }
  yield* chain.writeWhole(channel.checkpoints, 'plain', (parts) =>
    inOneStep(() => {
      saves.wholeCount += 1
      // The replica must store this checkpoint at once, because the next changes refer to it.
      replica.takeChannel(name, parts, false)
    }),
  )
}

/**
 * Encodes a whole checkpoint for the replica. The replica must store the checkpoint at once,
 * because later changes will refer to it. Returns undefined if the channel was deleted meanwhile,
 * or has given the replica a newer checkpoint.
 */
export function* encodeForReplica(
  channel: CheckpointedChannel,
): Steps<readonly Uint8Array[] | undefined> {
  const { saves } = channel
  const { wholeCount } = saves
  let checkpoint: readonly Uint8Array[] | undefined
  saves.replicaEncodings += 1
  try {
    yield* saves.replica.writeWhole(channel.checkpoints, 'plain', function* (parts) {
      if (channel.isExiting || saves.wholeCount !== wholeCount) return false
      return yield* inOneStep(() => (checkpoint = parts))
    })
  } finally {
    saves.replicaEncodings -= 1
    for (const resume of saves.afterReplicaEncoding.splice(0)) resume()
  }
  if (isSmall(channel)) saves.replica.end()
  return checkpoint
}

function* inOneStep(act: () => unknown): Steps<true> {
  yield* []
  act()
  return true
}
