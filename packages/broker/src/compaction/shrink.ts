import path from 'node:path'

import { isFull } from '@tsq/protocol/system-errors'

import type { LogContext } from '../log/context.ts'
import type { Segment } from '../log/disk/segment.ts'
import { writableBytesOf } from '../log/files.ts'
import type { Ballast } from './ballast.ts'
import type { CompactedPart } from './compacted-part.ts'
import { type Cut, cutsFromEnd } from './cut.ts'
import type { LiveMessages } from './live-messages.ts'
import { nextStep, type Situation, type Step } from './next-step.ts'
import { Rewrite } from './rewrite.ts'
import { ENOUGH_BYTES, SpareIndexes } from './spare-indexes.ts'
import type { Task } from './task.ts'

/** After a copy that did not fit, the next may have this share of its size. */
const RETRY_SHARE = 2 / 3

/**
 * Frees a segment's space at once. Without room for a rewrite, each step cuts off the end of the
 * segment, which makes room for the next step.
 */
export class Shrink {
  readonly #topic: CompactedPart
  readonly #context: LogContext
  readonly #live: LiveMessages
  readonly #spare: SpareIndexes
  /** Whether a cut may move live messages. */
  #mayMove: boolean
  /** What is left of the segment, and about how much of that is live. */
  #head: Segment
  #liveBytes: number
  /** The free space that the current step needs for its copies. */
  #triedBytes = 0
  /** Limits the next copy after one did not fit. Reported space is inexact and ignores quotas. */
  #maxBytes = Infinity
  /** Whether the last step failed because the disk creates no file. */
  #lacksFile = false

  /** @throws file system errors. */
  constructor(
    topic: CompactedPart,
    context: LogContext,
    segment: Segment,
    liveBytes: number,
    live: LiveMessages,
    ballast: Ballast | undefined,
  ) {
    this.#topic = topic
    this.#context = context
    this.#head = segment
    this.#liveBytes = liveBytes
    this.#live = live
    this.#mayMove = context.disk.isRoomWanted && !topic.traits.spillsToMemory
    const needsIndexes = this.#mayMove && this.#freeBytes < ENOUGH_BYTES
    this.#spare = new SpareIndexes(
      context.openFiles.files,
      needsIndexes ? topic.log.segments!.list : [],
      needsIndexes ? ballast : undefined,
    )
  }

  /**
   * Takes steps until none frees more. Must run without pauses.
   *
   * @param isSteady whether consumers have stopped finishing the segment's messages.
   * @throws file system errors.
   */
  *run(isSteady: boolean): Task<void> {
    // Each split uses up a spare index file. Waiting until fewer messages are live frees more.
    if (!isSteady && this.#spare.hasFiles) this.#mayMove = false
    try {
      while (!this.#head.isRemoved) {
        try {
          this.#triedBytes = 0
          const step = nextStep(this.#situation)
          if (step === undefined) return
          yield* this.take(step)
          if (step.name === 'rewrite') return
        } catch (error) {
          if (!isFull(error) || this.#triedBytes === 0) throw error
          const isCreation = (error as NodeJS.ErrnoException).syscall === 'open'
          if (isCreation && this.#mayOverwrite && !this.#spare.hasDraftFile && !this.#lacksFile) {
            this.#lacksFile = true
          } else {
            this.#maxBytes = Math.floor(this.#triedBytes * RETRY_SHARE)
          }
        }
      }
    } finally {
      // While the segment remains, the next attempt needs the emptied index files for its drafts.
      if (this.#head.isRemoved) this.#spare.close()
    }
  }

  get #situation(): Situation {
    const [head, live] = [this.#head, this.#live]
    const fromEnd = (): Iterable<Cut> => cutsFromEnd(this.#context.openFiles, head, live)
    return {
      segment: { bytes: head.bytes, fromEnd },
      liveBytes: this.#liveBytes,
      roomBytes: Math.min(this.#roomBytes, this.#maxBytes),
      // Channels count the deferred messages ahead of them. Only a rewrite reports which are gone.
      mayCut: head.endSequence <= live.cursor || head.deferredBatches === 0,
      mayMove: this.#mayMove,
      mayOverwrite: this.#mayOverwrite,
      lacksFile: this.#lacksFile,
    }
  }

  /** Carries out one step. @throws file system errors. */
  *take(step: Step): Task<void> {
    const spare = this.#spare
    if (step.name === 'rewrite') {
      this.#triedBytes = this.#liveBytes
      spare.release()
      yield* this.#rewrite().run()
      return
    }
    const { name, cut } = step
    if (name !== 'move in place') this.#triedBytes = cut.liveBytes
    if (name === 'truncate' || name === 'split') {
      this.#head = yield* this.#rewrite(cut.sequence).split(cut, spare)
      this.#liveBytes = Math.max(this.#liveBytes - cut.liveBytes, 0)
    } else {
      this.#head = yield* this.#rewrite().moveInPlace(cut, spare, name === 'move via end')
    }
    this.#maxBytes = Infinity
    this.#lacksFile = false
  }

  get #mayOverwrite(): boolean {
    return this.#mayMove && this.#context.openFiles.files.writevAt !== undefined
  }

  #rewrite(from?: number): Rewrite {
    return new Rewrite(this.#topic, this.#context, [this.#head], this.#live, true, from)
  }

  get #roomBytes(): number {
    const bytes = this.#freeBytes + this.#spare.bytes
    // A disk that reports no space may still take a little.
    return bytes <= 0 || this.#topic.traits.spillsToMemory ? bytes + ENOUGH_BYTES : bytes
  }

  get #freeBytes(): number {
    return writableBytesOf(this.#context.openFiles.files.space?.(path.dirname(this.#head.file)))
  }
}
