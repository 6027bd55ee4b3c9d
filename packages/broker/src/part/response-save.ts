// Saves a channel at once, because a worker waits for the confirmation of its responses.
//
// The save is an ordinary checkpoint, usually a short frame of changes that is appended to the
// channel's file and given to the replica. Recovery, backups and failovers therefore need no
// special handling for it. Unlike the `Checkpointer`'s saves, it waits for no round, and its sync
// does not block the event loop.

import type { Steps } from '../base/steps.ts'
import type { CheckpointedChannel } from '../channel/interfaces.ts'
import type { TopicReplica } from '../log/replicator.ts'
import type { Moves } from '../storage/moves.ts'
import type { Clock } from '../time/clock.ts'
import type { TopicSaver } from './topic-saver.ts'

/** Other clients are served after this many steps, each a fraction of a millisecond of work. */
const STEPS_AT_ONCE = 8

interface SavedPart {
  readonly isExiting: boolean
  readonly saver: TopicSaver
  readonly moves: Moves
  readonly replica: TopicReplica | undefined
}

interface SaveContext {
  readonly clock: Clock
  onDefect(error: unknown): void
}

export class ResponseSave {
  readonly #part: SavedPart
  readonly #channel: CheckpointedChannel
  readonly #context: SaveContext
  #isWritten = false

  constructor(part: SavedPart, channel: CheckpointedChannel, context: SaveContext) {
    this.#part = part
    this.#channel = channel
    this.#context = context
  }

  /**
   * Starts the save. A write that fails is left to the `Checkpointer`, which repeats it, so there
   * is no limit on how long the save takes.
   *
   * @param done called with true once the channel's present state is as durable as the level
   * requires and is in the replica, or with false if that has failed.
   */
  start(done: (isSaved: boolean) => void): void {
    const channel = this.#channel
    if (this.#isOver) return done(false)
    channel.saves.responseWaits += 1
    channel.checkpoints.onceSaved(() => {
      channel.saves.responseWaits -= 1
      this.#isWritten = true
      // A channel that is deleted or dropped releases its waiters without a write, which must not
      // count as saved.
      if (channel.isExiting) done(false)
      else this.#awaitDurability(done)
    })
    this.#part.moves.hurry()
    this.#write()
  }

  get #isOver(): boolean {
    return this.#part.isExiting || this.#channel.isExiting
  }

  #write(): void {
    if (this.#isWritten || this.#isOver) return
    const { saves } = this.#channel
    const writeSoon = (): void => this.#soon(() => this.#write())
    // Wait for a checkpoint in progress. Starting over would discard the work of a long checkpoint,
    // which might then never end.
    if (saves.waiters.isWriting) saves.waiters.addToCurrent(writeSoon)
    else if (saves.replicaEncodings > 0) saves.afterReplicaEncoding.push(writeSoon)
    else this.#run(this.#part.saver.saveResponsesInSteps(this.#channel))
  }

  #run(steps: Steps<void>): void {
    const runSoon = (): void => this.#soon(() => (this.#isOver ? steps.return() : this.#run(steps)))
    for (let step = 0; step < STEPS_AT_ONCE; step++) {
      if (steps.next().done === true) return
      const { pause } = this.#channel.saves
      if (pause === undefined) continue
      pause.onEnd = runSoon
      return
    }
    runSoon()
  }

  #soon(act: () => unknown): void {
    this.#context.clock.soon(() => {
      try {
        act()
      } catch (error) {
        this.#context.onDefect(error)
      }
    })
  }

  /** Waits for both the sync and the round trip to the replica, which run concurrently. */
  #awaitDurability(done: (isSaved: boolean) => void): void {
    const { saver, replica } = this.#part
    let left = replica === undefined ? 1 : 2
    let isSaved = true
    const ended = (hasSucceeded: boolean): void => {
      isSaved &&= hasSucceeded
      left -= 1
      if (left === 0) done(isSaved)
    }
    replica
      ?.written()
      .then(
        () => ended(true),
        () => ended(false),
      )
      .catch((error: unknown) => this.#context.onDefect(error))
    saver.syncChannel(this.#channel, (error) => ended(error === null))
  }
}
