import { type Cells, DEAD_LETTERING, DEFERRED, IN_FLIGHT, NO_OWNER } from '../window/cells.ts'
import type { WindowChanges } from '../window/changes.ts'
import type { SequenceSet } from '../window/sequence-set.ts'
import { PAGE_SPAN } from '../window/straggler-page.ts'
import type { WindowView } from '../window/window.ts'
import type { Range } from '../log/holes.ts'
import type { Steps } from '../base/steps.ts'
import type { ChannelPosition, CheckpointEncoder } from './format/contents.ts'
import { FrameEncoder } from './format/frame.ts'
import { PlainEncoder } from './format/plain.ts'

/** About how many messages are encoded per step. */
const STEP = 4_096

/** Format 1, or a frame of format 2. */
export type CheckpointFormat = 'plain' | 'compact'

/** The parts of a checkpoint; undefined if the window was reset while it was encoded. */
export type Encoded = readonly Uint8Array[] | undefined

/**
 * The state of a channel at one instant. It is encoded in steps, between which the channel keeps running: the window
 * keeps the old cells of each message that changes meanwhile. An ordered channel depends on that. A checkpoint that
 * listed a key's first message and omitted the second would be replayed as 1, 3.
 *
 * Call one of the `encode` methods at once, and {@link close} when the changes are no longer needed.
 */
export class Snapshot {
  readonly position: ChannelPosition
  /** To add to a time on the broker's clock to get Unix ms. */
  readonly wallOffsetMs: number
  /** What has changed since. */
  readonly changes: WindowChanges
  /** How many messages have been encoded. */
  messageCount = 0
  readonly #window: WindowView
  readonly #countsInFlight: boolean
  readonly #keepsPastDueTimes: boolean

  /**
   * @param countsInFlight whether the stored attempts include a delivery that has no response yet.
   * @param keepsPastDueTimes whether a message keeps its due time until its first delivery.
   */
  constructor(
    window: WindowView,
    position: ChannelPosition,
    wallOffsetMs: number,
    countsInFlight = true,
    keepsPastDueTimes = false,
  ) {
    this.#keepsPastDueTimes = keepsPastDueTimes
    this.#countsInFlight = countsInFlight
    this.position = position
    this.wallOffsetMs = wallOffsetMs
    this.changes = window.watch()
    this.#window = window
  }

  close(): void {
    this.#window.unwatch(this.changes)
  }

  *encode(format: CheckpointFormat): Steps<Encoded> {
    const window = this.#window
    const { changes, position } = this
    const before = changes.before!
    const held = window.held.slice()
    const Encoder = format === 'plain' ? PlainEncoder : FrameEncoder
    const encoder = new Encoder(position, window.droppedAhead.ranges())
    const end = Math.max(window.cursor, window.stragglers.end)
    const skipEmpty = (from: number): number =>
      Math.min(window.skipSettled(from), before.skipEmpty(from))
    let work = 0
    for (let from = skipEmpty(0); from < end;) {
      const to = from - (from % PAGE_SPAN) + PAGE_SPAN
      const sequences = this.#candidatesIn(from, to)
      for (let i = 0; i < sequences.length; i++) {
        if (i === 0 || sequences[i] !== sequences[i - 1]) this.#add(encoder, sequences[i]!)
        if (++work % STEP !== 0) continue
        yield
        if (changes.isReset) return undefined
      }
      from = skipEmpty(to)
    }
    return yield* this.#finish(encoder, held.ranges())
  }

  /**
   * Encodes what has changed since an earlier snapshot.
   *
   * @param previous the CRC of that snapshot's checkpoint or frame.
   */
  *encodeChanges(earlier: Snapshot, previous: number): Steps<Encoded> {
    const window = this.#window
    const changed = earlier.changes.sequences.slice()
    const held = window.held.slice(Math.min(changed.next(), earlier.position.cursor))
    // Messages are held without being recorded as changed, but only at the cursor.
    for (const [from, to] of held.slice(earlier.position.cursor).ranges())
      changed.addRange(from, to)
    const dropped: Range[] = []
    if (window.droppedAhead.nextFrom(window.cursor) < Infinity) {
      for (const [from, to] of changed.slice(window.cursor).ranges()) {
        for (const range of window.droppedAhead.inside(from, to)) dropped.push(range)
      }
    }
    const encoder = new FrameEncoder(this.position, dropped, {
      previous,
      changed: changed.ranges(),
    })
    let work = 0
    for (const [from, to] of changed.ranges()) {
      for (let sequence = from; sequence < to; sequence++) this.#add(encoder, sequence)
      work += to - from
      if (work < STEP) continue
      work = 0
      yield
      if (this.changes.isReset) return undefined
    }
    this.messageCount = changed.count
    return yield* this.#finish(encoder, intersect(held, changed))
  }

  *#finish(encoder: CheckpointEncoder, held: Iterable<Range>): Steps<Encoded> {
    this.changes.before = undefined
    const parts = yield* encoder.finish(held)
    return this.changes.isReset ? undefined : parts
  }

  /** The messages of a range that are unsettled now or were before they changed. Ascending, and some may be there twice. */
  #candidatesIn(from: number, to: number): Float64Array {
    const current = this.#window.unsettledSequences(from, to)
    const before = this.changes.before!
    const count = before.countIn(from, to)
    if (count === 0) return current
    const all = new Float64Array(current.length + count)
    all.set(current)
    before.copySequences(all, current.length, from, to)
    return all.toSorted()
  }

  /** Encodes a message if it was unsettled. */
  #add(encoder: CheckpointEncoder, sequence: number): void {
    const { sequences, before } = this.changes
    const source: { readonly cells: Cells; find(sequence: number): number } = sequences.has(
      sequence,
    )
      ? before!
      : this.#window
    const slot = source.find(sequence)
    if (slot === -1) return
    const { cells } = source
    const dueMs = this.#dueMsOf(cells, slot)
    const uncounted = !this.#countsInFlight && isRunRepeated(cells, slot) ? 1 : 0
    encoder.add(sequence, dueMs, cells.attempts[slot]! - uncounted, cells.deliveredAt[slot] !== 0)
    this.messageCount += 1
  }

  #dueMsOf({ state, deadline, deliveredAt }: Cells, slot: number): number {
    if (deadline[slot] === 0) return 0
    const dueMs = Math.round(deadline[slot]! + this.wallOffsetMs)
    if (state[slot] === DEFERRED) return dueMs
    if (!this.#keepsPastDueTimes || deliveredAt[slot] !== 0) return 0
    // Rounding must not defer it again.
    return Math.min(dueMs, this.position.writtenMs ?? dueMs)
  }
}

/**
 * Whether a restart repeats the message's last delivery. That includes a last failure whose dead
 * letter is not stored yet, because a checkpoint lists such a message as waiting.
 */
function isRunRepeated({ state, owner }: Cells, slot: number): boolean {
  return state[slot] === IN_FLIGHT || (state[slot] === DEAD_LETTERING && owner[slot] !== NO_OWNER)
}

/** The runs of the members of `held` that are in `changed`. */
function* intersect(held: SequenceSet, changed: SequenceSet): Iterable<Range> {
  if (held.count === 0) return
  for (const [from, to] of changed.ranges()) {
    for (let at = from; at < to; at++) {
      const start = at
      while (at < to && held.has(at)) at += 1
      if (at > start) yield [start, at]
    }
  }
}
