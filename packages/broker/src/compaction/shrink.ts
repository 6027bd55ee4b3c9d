import path from 'node:path'

import type { LogContext } from '../log/context.ts'
import { isFull } from '../log/disk/disk-health.ts'
import type { Segment } from '../log/disk/segment.ts'
import { writableBytesOf } from '../log/files.ts'
import type { Ballast } from './ballast.ts'
import type { CompactedPart } from './compacted-part.ts'
import { findCut, findCutInPlace, findCutViaEnd } from './cut.ts'
import type { LiveMessages } from './live-messages.ts'
import { Rewrite } from './rewrite.ts'
import { ENOUGH_BYTES, SpareIndexes } from './spare-indexes.ts'
import type { Task } from './task.ts'

/** With more room, moving messages in place gains nothing that a split could not. */
const NO_ROOM_BYTES = 32 * 1024
/** The size of the next attempt after a copy that did not fit. */
const RETRY_SHARE = 2 / 3

/** Frees a segment's space at once. Without room for a rewrite it cuts off the end, which makes room to cut off more. */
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
  /** The size of the last copy that was tried. */
  #triedBytes = 0
  /** Lowered when a copy does not fit, since the reported space is not exact and ignores quotas. */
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
   * Must run without pauses.
   *
   * @param isSteady whether consumers have stopped finishing its messages.
   * @throws file system errors.
   */
  *run(isSteady: boolean): Task<void> {
    // Each split uses up an index file, and frees more once fewer messages are live.
    if (!isSteady && this.#spare.hasFiles) this.#mayMove = false
    try {
      while (!this.#head.isRemoved) {
        try {
          if (!(yield* this.#step())) return
        } catch (error) {
          if (!isFull(error as Error) || this.#triedBytes === 0) throw error
          const isCreation = (error as NodeJS.ErrnoException).syscall === 'open'
          if (isCreation && this.#mayOverwrite && !this.#spare.hasDraftFile && !this.#lacksFile) {
            this.#lacksFile = true
          } else {
            this.#maxBytes = Math.floor(this.#triedBytes * RETRY_SHARE)
          }
        }
      }
    } finally {
      // Otherwise the next attempt needs them.
      if (this.#head.isRemoved) this.#spare.close()
    }
  }

  /** Returns whether another step may free more. */
  *#step(): Task<boolean> {
    const { openFiles } = this.#context
    const [head, live, spare] = [this.#head, this.#live, this.#spare]
    const roomBytes = Math.min(this.#roomBytes, this.#maxBytes)
    if (this.#liveBytes <= roomBytes && !this.#lacksFile) {
      this.#triedBytes = this.#liveBytes
      spare.release()
      yield* this.#rewrite().run()
      return false
    }
    this.#triedBytes = 0
    // Channels count the deferred messages ahead of them, which a cut does not read.
    if (head.endSequence > live.cursor && head.deferredBatches > 0) return false
    const mayOverwrite = this.#mayOverwrite
    const mayCopy = this.#mayMove && !this.#lacksFile
    const cut = findCut(openFiles, head, live, mayCopy ? roomBytes : 0, mayOverwrite)
    const viaEnd =
      cut === undefined && this.#lacksFile
        ? findCutViaEnd(openFiles, head, live, roomBytes)
        : undefined
    if (viaEnd !== undefined) {
      this.#triedBytes = viaEnd.liveBytes
      this.#head = yield* this.#rewrite().moveInPlace(viaEnd, spare, true)
    } else if (cut === undefined) {
      const isLastResort = mayOverwrite && (roomBytes < NO_ROOM_BYTES || this.#lacksFile)
      const inPlace = isLastResort ? findCutInPlace(openFiles, head, live) : undefined
      if (inPlace === undefined) return false
      this.#head = yield* this.#rewrite().moveInPlace(inPlace, spare)
    } else {
      this.#triedBytes = cut.liveBytes
      this.#head = yield* this.#rewrite(cut.sequence).split(cut, spare)
      this.#liveBytes = Math.max(this.#liveBytes - cut.liveBytes, 0)
    }
    this.#maxBytes = Infinity
    this.#lacksFile = false
    return true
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
