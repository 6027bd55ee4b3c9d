// Hot: a few cells here change for every delivery and every FIN.

import { MAX_ATTEMPTS } from '@tsq/protocol'

import { assert } from '../base/assert.ts'
import type { ResponseOutcome } from './outcomes.ts'
import { Holes } from '../log/holes.ts'
import {
  type Cells,
  HELD,
  IN_FLIGHT,
  makeCells,
  NO_CELLS,
  NO_OWNER,
  SETTLED,
  SUSPECT,
  WAITING,
} from './cells.ts'
import { WindowChanges } from './changes.ts'
import { SequenceSet } from './sequence-set.ts'
import { Stragglers } from './stragglers.ts'

const MIN_RING = 64
/**
 * The maximum capacity of the ring. When more is needed, its oldest unsettled messages become
 * stragglers.
 */
const MAX_RING = 1 << 17
/** An idle ring that is larger than this is freed. */
const MAX_IDLE_RING = 1 << 10

/**
 * A window without the methods that change a message's state or move the cursor. Only `Messages`
 * may call those methods.
 */
export type WindowView = Omit<
  Window,
  | 'deliverFresh'
  | 'holdNext'
  | 'unhold'
  | 'pass'
  | 'jumpTo'
  | 'dropAhead'
  | 'setState'
  | 'setOwner'
  | 'redeliver'
  | 'settle'
  | 'addStraggler'
  | 'finish'
  | 'reset'
  | 'cursor'
  | 'floor'
> &
  Readonly<Pick<Window, 'cursor' | 'floor'>>

/**
 * Stores the state of a channel's unsettled messages.
 *
 * The messages from `floor` to `cursor` are in a ring of typed arrays, indexed by sequence number.
 * The stragglers are in a paged table: the few that stay unsettled while the ring moves on, and
 * deferred messages ahead of the cursor.
 *
 * Only `stateOf`, `publishedAtOf` and `finish` may be called for a message that is settled.
 */
export class Window {
  /** Every message with a lower sequence number is settled or held, except for the stragglers. */
  floor: number
  /** The next message to be delivered for the first time. */
  cursor: number
  readonly stragglers: Stragglers
  /** Messages ahead of the cursor that were dropped individually and must be skipped. */
  readonly droppedAhead = new Holes()
  /**
   * Messages behind the cursor that wait for their key and were never delivered. They have no
   * cells.
   */
  readonly held = new SequenceSet()
  /** The arrays in which the last {@link find} found its message. */
  cells: Cells = NO_CELLS
  /** The cap on a message's attempt count. */
  maxAttempts = MAX_ATTEMPTS
  #ring: Cells = NO_CELLS
  #capacity = 0
  #mask = 0
  /** How many messages in the ring are unsettled. */
  #unsettled = 0
  /**
   * The recorders of changes, from {@link watch}. Undefined unless a checkpoint is being encoded,
   * or the channel saves only its changes.
   */
  #watchers: WindowChanges[] | undefined

  readonly tracksPublishTime: boolean

  /** @param tracksPublishTime whether to store each message's publish time. */
  constructor(floor: number, tracksPublishTime = false) {
    this.floor = floor
    this.cursor = floor
    this.tracksPublishTime = tracksPublishTime
    this.stragglers = new Stragglers(tracksPublishTime)
  }

  /** How many messages are unsettled, either behind the cursor or deferred ahead of the cursor. */
  get unsettled(): number {
    return this.#unsettled + this.stragglers.count
  }

  /** Marks the next `count` messages as delivered and moves the cursor past them. */
  deliverFresh(count: number, owner: number, now: number, deadline: number): void {
    this.#makeRoom(count)
    if (this.#watchers !== undefined) {
      for (const { sequences } of this.#watchers)
        sequences.addRange(this.cursor, this.cursor + count)
    }
    const { state, attempts, deadline: deadlines, deliveredAt, owner: owners } = this.#ring
    const mask = this.#mask
    let sequence = this.cursor
    for (let i = 0; i < count; i++, sequence++) {
      const slot = sequence & mask
      state[slot] = IN_FLIGHT
      owners[slot] = owner
      attempts[slot] = 1
      deadlines[slot] = deadline
      deliveredAt[slot] = now
    }
    this.cursor = sequence
    this.#unsettled += count
  }

  /** Holds the next `count` messages, and moves the cursor past them. */
  holdNext(count: number): void {
    const { cursor } = this
    if (count > MIN_RING) this.jumpTo(cursor + count)
    else this.pass(count)
    this.held.addRange(cursor, cursor + count)
  }

  /** Takes a message out of {@link held}, and gives it cells with this state. */
  unhold(sequence: number, state: number): void {
    this.addStraggler(sequence, state, 0)
    this.held.delete(sequence)
  }

  /**
   * Moves the cursor past `count` messages without delivering them, for example because they are
   * dropped or deferred.
   */
  pass(count: number): void {
    if (this.floor === this.cursor) {
      this.floor += count
      this.cursor += count
      return
    }
    this.#makeRoom(count)
    for (let i = 0; i < count; i++) this.#ring.state[(this.cursor + i) & this.#mask] = SETTLED
    this.cursor += count
  }

  /** Moves the cursor far ahead. The unsettled messages in the ring become stragglers. */
  jumpTo(sequence: number): void {
    if (sequence <= this.cursor) return
    this.#evictBelow(this.cursor)
    this.floor = sequence
    this.cursor = sequence
    this.droppedAhead.dropBelow(sequence)
  }

  /** Marks a message ahead of the cursor as dropped, so that the cursor will skip it. */
  dropAhead(sequence: number): void {
    this.#willChange(sequence)
    this.droppedAhead.add(sequence, sequence + 1)
  }

  /**
   * Returns the slot of a message in {@link cells}, or -1 if the message has no cells. The result
   * is valid until the window is next called or changed.
   */
  find(sequence: number): number {
    const isInRing = this.#isKeptInRing(sequence)
    const slot = isInRing ? sequence & this.#mask : this.stragglers.find(sequence)
    this.cells = isInRing ? this.#ring : this.stragglers.cells
    return slot
  }

  stateOf(sequence: number): number {
    if (this.#isKeptInRing(sequence)) return this.#ring.state[sequence & this.#mask]!
    const slot = this.stragglers.find(sequence)
    if (slot !== -1) return this.stragglers.cells.state[slot]!
    return this.held.has(sequence) ? HELD : SETTLED
  }

  ownerOf(sequence: number): number {
    return this.#cellsOf(sequence).owner[this.#slotOf(sequence)]!
  }

  attemptsOf(sequence: number): number {
    if (this.held.has(sequence)) return 0
    return this.#cellsOf(sequence).attempts[this.#slotOf(sequence)]!
  }

  deadlineOf(sequence: number): number {
    return this.#cellsOf(sequence).deadline[this.#slotOf(sequence)]!
  }

  deliveredAtOf(sequence: number): number {
    return this.#cellsOf(sequence).deliveredAt[this.#slotOf(sequence)]!
  }

  /** Whether an unsettled message has been delivered before. */
  wasDelivered(sequence: number): boolean {
    return this.#cellsOf(sequence).deliveredAt[this.#slotOf(sequence)] !== 0
  }

  /** When a message in flight was published; 0 for a message that is not in flight. */
  publishedAtOf(sequence: number): number {
    if (this.stateOf(sequence) !== IN_FLIGHT) return 0
    return this.#cellsOf(sequence).publishedAt[this.#slotOf(sequence)]!
  }

  /** Records when a message was published. Call it only if {@link tracksPublishTime} is set. */
  setPublishedAt(sequence: number, publishedAt: number): void {
    this.#cellsOf(sequence).publishedAt[this.#slotOf(sequence)] = publishedAt
  }

  setState(sequence: number, state: number): void {
    this.#willChange(sequence)
    this.#cellsOf(sequence).state[this.#slotOf(sequence)] = state
  }

  setOwner(sequence: number, owner: number): void {
    this.#cellsOf(sequence).owner[this.#slotOf(sequence)] = owner
  }

  setDeadline(sequence: number, deadline: number): void {
    this.#willChange(sequence)
    this.#cellsOf(sequence).deadline[this.#slotOf(sequence)] = deadline
  }

  /**
   * Marks a waiting or held message as delivered. Returns its number of attempts, including this
   * delivery.
   */
  redeliver(sequence: number, owner: number, now: number, deadline: number): number {
    this.#willChange(sequence)
    const isHeld = this.held.delete(sequence)
    const slot = isHeld ? this.stragglers.add(sequence, WAITING, 0) : this.#slotOf(sequence)
    const cells = isHeld ? this.stragglers.cells : this.#cellsOf(sequence)
    assert(cells.state[slot] !== IN_FLIGHT, 'a message is delivered to one subscriber at a time')
    const attempts = Math.min(cells.attempts[slot]! + 1, this.maxAttempts)
    cells.state[slot] = IN_FLIGHT
    cells.owner[slot] = owner
    cells.attempts[slot] = attempts
    cells.deadline[slot] = deadline
    cells.deliveredAt[slot] = now
    return attempts
  }

  /** Marks a message that may have crashed its consumer. The mark lasts until its next delivery. */
  markSuspect(sequence: number): void {
    this.#cellsOf(sequence).owner[this.#slotOf(sequence)] = SUSPECT
  }

  /** Marks a message whose dead letter does not follow from a delivery. */
  markExpired(sequence: number): void {
    this.#cellsOf(sequence).owner[this.#slotOf(sequence)] = NO_OWNER
  }

  isSuspect(sequence: number): boolean {
    return this.ownerOf(sequence) === SUSPECT
  }

  /** Reverts the attempt count of the last delivery. */
  uncount(sequence: number): void {
    this.#willChange(sequence)
    this.#cellsOf(sequence).attempts[this.#slotOf(sequence)]! -= 1
  }

  resetAttempts(sequence: number): void {
    this.#willChange(sequence)
    this.#cellsOf(sequence).attempts[this.#slotOf(sequence)] = 0
  }

  /** Marks a message as settled, whatever it was before. */
  settle(sequence: number): void {
    this.#willChange(sequence)
    if (this.#isKeptInRing(sequence)) {
      this.#ring.state[sequence & this.#mask] = SETTLED
      this.#unsettled -= 1
      if (sequence === this.floor) this.#raiseFloor()
    } else if (!this.held.delete(sequence)) {
      assert(this.stragglers.remove(sequence), 'a message is settled once')
    }
  }

  /**
   * Adds a message outside the ring: a deferred message, or a message from a checkpoint, which may
   * have been delivered before.
   */
  addStraggler(sequence: number, state: number, attempts: number, wasDelivered = false): void {
    this.#willChange(sequence)
    const slot = this.stragglers.add(sequence, state, attempts)
    if (wasDelivered) this.stragglers.cells.deliveredAt[slot] = -1
  }

  /**
   * Settles a message if it is in flight with `owner`. This is the hottest path, so it avoids the
   * generic accessors.
   */
  finish(sequence: number, owner: number): ResponseOutcome {
    if (this.#isKeptInRing(sequence)) {
      const slot = sequence & this.#mask
      if (this.#ring.state[slot] !== IN_FLIGHT) return 'not in flight'
      if (this.#ring.owner[slot] !== owner) return 'not owned'
      this.#willChange(sequence)
      this.#ring.state[slot] = SETTLED
      this.#unsettled -= 1
      if (sequence === this.floor) this.#raiseFloor()
      return 'done'
    }
    const slot = this.stragglers.find(sequence)
    if (slot === -1 || this.stragglers.cells.state[slot] !== IN_FLIGHT) return 'not in flight'
    if (this.stragglers.cells.owner[slot] !== owner) return 'not owned'
    this.#willChange(sequence)
    this.stragglers.removeAt(sequence, slot)
    return 'done'
  }

  /**
   * Visits all unsettled messages, those in the ring in order, then the stragglers in no order.
   * `visit` must not change the window.
   */
  forEachUnsettled(visit: (sequence: number, state: number, owner: number) => void): void {
    const { state, owner } = this.#ring
    if (this.#unsettled > 0) {
      for (let sequence = this.floor; sequence < this.cursor; sequence++) {
        const slot = sequence & this.#mask
        if (state[slot] !== SETTLED) visit(sequence, state[slot]!, owner[slot]!)
      }
    }
    this.stragglers.forEach((sequence, slot, cells) =>
      visit(sequence, cells.state[slot]!, cells.owner[slot]!),
    )
  }

  /** The sequence numbers of the messages with cells in a range, end exclusive, ascending. */
  unsettledSequences(from = 0, to = Infinity): Float64Array {
    const { stragglers } = this
    const sequences = new Float64Array(this.countUnsettledIn(from, to))
    const ringFrom = Math.min(Math.max(from, this.floor), to)
    const ringTo = Math.max(Math.min(to, this.cursor), ringFrom)
    const start = stragglers.copySequences(sequences, 0, from, ringFrom)
    let at = stragglers.copySequences(sequences, start, ringFrom, ringTo)
    const isMixed = at > start
    for (let sequence = ringFrom; sequence < ringTo && this.#unsettled > 0; sequence++) {
      if (this.#ring.state[sequence & this.#mask] !== SETTLED) sequences[at++] = sequence
    }
    if (isMixed) sequences.subarray(start, at).sort()
    stragglers.copySequences(sequences, at, ringTo, to)
    return sequences
  }

  countUnsettledIn(from: number, to: number): number {
    let count = this.stragglers.countIn(from, to)
    const end = this.#unsettled > 0 ? Math.min(to, this.cursor) : 0
    for (let sequence = Math.max(from, this.floor); sequence < end; sequence++) {
      if (this.#ring.state[sequence & this.#mask] !== SETTLED) count += 1
    }
    return count
  }

  /**
   * Returns a lower bound on the next message with cells, at or after `from`; Infinity if there is
   * certainly none.
   */
  skipSettled(from: number): number {
    const inRing = this.#unsettled > 0 && from < this.cursor ? Math.max(from, this.floor) : Infinity
    return Math.min(inRing, this.stragglers.skipEmpty(from))
  }

  /**
   * The sequence numbers of the messages in flight whose owner `isWanted`, ascending. The search
   * stops once `count` are found.
   */
  inFlightOf(isWanted: (owner: number) => boolean, count: number): number[] {
    const found: number[] = []
    const { state, owner: owners } = this.#ring
    if (this.#unsettled > 0) {
      for (let at = this.floor; at < this.cursor && found.length < count; at++) {
        const slot = at & this.#mask
        if (state[slot] === IN_FLIGHT && isWanted(owners[slot]!)) found.push(at)
      }
    }
    this.stragglers.addInFlightOf(isWanted, count, found)
    return found.toSorted((a, b) => a - b)
  }

  /** Whether a message of the range, end exclusive, is unsettled. */
  hasUnsettledIn(from: number, to: number): boolean {
    if (this.#unsettled > 0) {
      const end = Math.min(to, this.cursor)
      for (let sequence = Math.max(from, this.floor); sequence < end; sequence++) {
        if (this.#ring.state[sequence & this.#mask] !== SETTLED) return true
      }
    }
    return this.held.next(from) < to || this.stragglers.hasIn(from, to)
  }

  /** Clears all state and continues at `sequence`. */
  reset(sequence: number): void {
    for (const changes of this.#watchers ?? []) changes.isReset = true
    this.#watchers = undefined
    this.held.clear()
    this.stragglers.clear()
    this.droppedAhead.clear()
    this.#dropRing()
    this.floor = sequence
    this.cursor = sequence
  }

  /** Frees memory allocated for a burst. */
  trim(): void {
    this.stragglers.trim()
    if (this.floor === this.cursor && this.#capacity > MAX_IDLE_RING) this.#dropRing()
  }

  // ---- Changes --------------------------------------------------------------------------------------------------

  /** Records changes until {@link unwatch} or {@link reset}. */
  watch(): WindowChanges {
    const changes = new WindowChanges()
    this.#watchers = [...(this.#watchers ?? []), changes]
    return changes
  }

  unwatch(changes: WindowChanges): void {
    const rest = this.#watchers?.filter((other) => other !== changes)
    this.#watchers = rest?.length === 0 ? undefined : rest
  }

  /**
   * Tells the watchers that a message is about to change. Must be called before any change that a
   * checkpoint would show.
   */
  #willChange(sequence: number): void {
    if (this.#watchers !== undefined) this.#record(this.#watchers, sequence)
  }

  #record(watchers: readonly WindowChanges[], sequence: number): void {
    for (let i = 0; i < watchers.length; i++) {
      const { sequences, before } = watchers[i]!
      if (!sequences.add(sequence) || before === undefined) continue
      const slot = this.find(sequence)
      if (slot !== -1) before.addFrom(sequence, this.cells, slot)
    }
  }

  // ---- Ring storage ---------------------------------------------------------------------------------------------

  #dropRing(): void {
    this.cells = NO_CELLS
    this.#ring = NO_CELLS
    this.#capacity = 0
    this.#mask = 0
    this.#unsettled = 0
  }

  /**
   * Whether a message's cells are in the ring. False for a settled or held message, and for a
   * straggler.
   */
  #isKeptInRing(sequence: number): boolean {
    return (
      sequence >= this.floor &&
      sequence < this.cursor &&
      this.#ring.state[sequence & this.#mask] !== SETTLED
    )
  }

  #cellsOf(sequence: number): Cells {
    if (this.#isKeptInRing(sequence)) return this.#ring
    this.stragglers.find(sequence)
    return this.stragglers.cells
  }

  #slotOf(sequence: number): number {
    if (this.#isKeptInRing(sequence)) return sequence & this.#mask
    const slot = this.stragglers.find(sequence)
    assert(slot !== -1, 'only unsettled messages are accessed')
    return slot
  }

  #raiseFloor(): void {
    const { state } = this.#ring
    const { cursor } = this
    const mask = this.#mask
    let floor = this.floor
    while (floor < cursor && state[floor & mask] === SETTLED) floor += 1
    this.floor = floor
  }

  #makeRoom(count: number): void {
    if (this.cursor - this.floor + count <= this.#capacity) return
    this.#raiseFloor()
    const needed = this.cursor - this.floor + count
    if (needed <= this.#capacity) return
    const isDense = this.#unsettled * 4 >= this.cursor - this.floor
    if (this.#capacity === 0 || needed <= MIN_RING || (isDense && needed <= MAX_RING)) {
      this.#growTo(needed)
      return
    }
    // The ring holds few unsettled messages, or may not grow. Make room by moving its oldest
    // messages to the stragglers.
    if (count > this.#capacity) {
      this.#evictBelow(this.cursor)
      this.#growTo(count)
      return
    }
    this.#evictBelow(Math.min(this.cursor, this.cursor + count - (this.#capacity >> 1)))
    this.#raiseFloor()
    if (this.cursor - this.floor + count > this.#capacity) this.#evictBelow(this.cursor)
  }

  #growTo(needed: number): void {
    let capacity = MIN_RING
    while (capacity < needed) capacity *= 2
    const old = this.#ring
    const oldMask = this.#mask
    const ring = makeCells(capacity, this.tracksPublishTime)
    const mask = capacity - 1
    for (let sequence = this.floor; sequence < this.cursor; sequence++) {
      const from = sequence & oldMask
      const to = sequence & mask
      ring.state[to] = old.state[from]!
      ring.owner[to] = old.owner[from]!
      ring.attempts[to] = old.attempts[from]!
      ring.deadline[to] = old.deadline[from]!
      ring.deliveredAt[to] = old.deliveredAt[from]!
      if (this.tracksPublishTime) ring.publishedAt[to] = old.publishedAt[from]!
    }
    this.#ring = ring
    this.#capacity = capacity
    this.#mask = mask
  }

  #evictBelow(sequence: number): void {
    const ring = this.#ring
    for (let at = this.floor; at < sequence; at++) {
      const slot = at & this.#mask
      if (ring.state[slot] === SETTLED || this.#capacity === 0) continue
      this.stragglers.addFrom(at, ring, slot)
      ring.state[slot] = SETTLED
      this.#unsettled -= 1
    }
    if (sequence > this.floor) this.floor = sequence
  }
}
