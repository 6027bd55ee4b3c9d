// Hot: runs for every slice that is delivered.

import { frameBytesAt } from '@tsq/protocol'

import type { Chunk } from '../../log/memory/chunk.ts'
import type { TopicLog } from '../../log/topic-log.ts'
import type { Deferral } from '../time/deferral.ts'
import type { Messages } from '../messages.ts'
import { FOR_CURSOR, type Wakeups } from '../wakeups.ts'
import type { WindowView } from '../../window/window.ts'

/**
 * A slice ends once it has reached this size. A larger slice would only delay the other
 * subscribers.
 */
export const MAX_SLICE_BYTES = 128 * 1024

/**
 * How many deferred messages are skipped in one turn. Without a limit, skipping a million would
 * block the event loop for as long as a hundred thousand deliveries.
 */
const MAX_PASSES = 8_192

interface FreshState {
  readonly log: TopicLog
  readonly window: WindowView
  readonly messages: Messages
  readonly wakeups: Wakeups
  readonly deferral: Deferral
}

/** Finds the next new messages of a channel, and where their frames are in the log. */
export class FreshFrames {
  /** The chunk with the next frame, after {@link seek} has found one. */
  chunk: Chunk | undefined
  /** Where the next frame begins in {@link chunk}. */
  offset = 0
  readonly #messages: Messages
  readonly #wakeups: Wakeups
  readonly #log: TopicLog
  readonly #window: WindowView
  readonly #deferral: Deferral
  /**
   * {@link offset} is valid while the chunk has the generation `#generation` and the cursor is at
   * `#offsetSequence`.
   */
  #generation = -1
  #offsetSequence = -1

  constructor({ log, window, messages, wakeups, deferral }: FreshState) {
    this.#messages = messages
    this.#wakeups = wakeups
    this.#log = log
    this.#window = window
    this.#deferral = deferral
  }

  /**
   * Moves the cursor to the next message that exists and is not deferred, and sets `chunk` and
   * `offset` accordingly.
   *
   * @param released messages below this sequence number may be delivered.
   * @returns the end of the run of frames that begins at the cursor, or 0 if no run is available
   * now. That is the case if there is no message, if the message is being read from disk, if a due
   * message goes first, or if there are too many deferred messages to skip in one turn.
   */
  seek(released: number): number {
    const log = this.#log
    const window = this.#window
    let passes = 0
    let hasDue = false
    while (window.cursor < released) {
      const present = Math.min(log.holes.skip(window.cursor), released)
      if (present !== window.cursor) {
        this.#deferral.jumpTo(present)
        continue
      }
      const undropped = window.droppedAhead.skip(window.cursor)
      if (undropped !== window.cursor) {
        this.#messages.pass(
          Math.min(undropped, released, window.cursor + MAX_PASSES) - window.cursor,
        )
        window.droppedAhead.dropBelow(window.cursor)
        continue
      }
      // Skip a message that is already known to be deferred, without reading it from disk.
      if (this.#deferral.isAtCursor()) {
        if (this.#deferral.pass()) hasDue = true
        passes += 1
        if (passes < MAX_PASSES) continue
        this.#wakeups.yieldCursor()
        return 0
      }
      if (hasDue) return 0
      const chunk = this.#chunkAtCursor()
      if (chunk === undefined) {
        this.#wakeups.waitForDisk(FOR_CURSOR)
        log.request(window.cursor)
        if (this.#wakeups.isWaitingForDisk(FOR_CURSOR)) return 0
        continue
      }
      const deferred = chunk.nextDeferred(window.cursor)
      if (deferred !== window.cursor) {
        const alike = chunk.alikeUntil(window.cursor)
        const dropped = window.droppedAhead.nextFrom(window.cursor)
        const end = Math.min(deferred, alike, dropped, chunk.endSequence)
        return Math.min(end, released, log.holes.nextFrom(window.cursor))
      }
      this.#deferral.pass()
    }
    return 0
  }

  #chunkAtCursor(): Chunk | undefined {
    const { cursor } = this.#window
    const known = this.chunk
    const isGood =
      known !== undefined &&
      known.generation === this.#generation &&
      this.#offsetSequence === cursor &&
      cursor < known.endSequence
    if (isGood) return known
    const chunk = this.#log.chunkAt(cursor)
    this.chunk = chunk
    if (chunk === undefined) return undefined
    this.#generation = chunk.generation
    this.offset = chunk.offsetOf(cursor)
    this.#offsetSequence = cursor
    return chunk
  }

  /** Advances `offset` past up to `max` frames, as many as fit in a slice. Returns how many. */
  take(max: number): number {
    const { bytes } = this.chunk!
    const start = this.offset
    let end = start
    let count = 0
    while (count < max && (end - start < MAX_SLICE_BYTES || count === 0)) {
      end += frameBytesAt(bytes, end)
      count += 1
    }
    this.offset = end
    this.#offsetSequence = this.#window.cursor + count
    return count
  }
}
