// Hot while a parent waits: `ended` runs for every message that is settled.

import type { ChildCounts } from '@tsq/protocol'

import { isDefect } from '../../base/assert.ts'
import { childCountOf, isParentTime } from '../../log/parents.ts'
import type { Clock } from '../../time/clock.ts'
import { DEFERRED, SETTLED } from '../../window/cells.ts'
import type { WindowView } from '../../window/window.ts'
import { isWaiting } from '../operations/dropping.ts'
import type { ChannelState } from '../state.ts'

/** The pause before the number of a parent's children is read again. */
const REREAD_MS = 4_000

interface Family {
  readonly parent: number
  readonly first: number
  /** The children below this one have ended. */
  next: number
  /** The dead children that were retried. Each is a new message, which follows the parent in the log. */
  returned: number[] | undefined
}

/** Whether a message is a parent that waits for its children. */
export function waitsForChildren(window: WindowView, sequence: number): boolean {
  return window.stateOf(sequence) === DEFERRED && isParentTime(window.deadlineOf(sequence))
}

/**
 * The parents that wait in one channel. A parent comes due once none of its children is pending, which
 * the window tells. So nothing here is saved, and no crash can leave it wrong.
 * See docs/dev/children.md#waiting.
 */
export class Families {
  readonly #byParent = new Map<number, Family>()
  /** The keys of that map in ascending order, and some former ones. */
  #parents: number[] = []
  /** The index in that list below which no parent waits. */
  #oldest = 0
  /** The parents whose number of children has yet to be read from the log. */
  #unread: number[] = []
  readonly #changed = new Set<Family>()
  readonly #withReturned = new Set<Family>()
  #hasUnnamedEnds = false
  #isRereadDue = false
  readonly #state: ChannelState
  readonly #clock: Clock

  constructor(state: ChannelState, clock: Clock) {
    this.#state = state
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#byParent.size === 0 && this.#unread.length === 0
  }

  /** How many parents wait. */
  get count(): number {
    const { window } = this.#state
    return this.#byParent.size + this.#unread.filter((one) => waitsForChildren(window, one)).length
  }

  /** Called while the log may be being scanned, so it is read later. */
  add(parent: number): void {
    this.#unread.push(parent)
    this.#state.wakeups.requestTurn()
  }

  /** Makes a parent that still waits also wait for the retry of a dead child. @throws if a read fails. */
  addReturned(parent: number, sequence: number): void {
    const family = this.#familyOf(parent)
    if (family === undefined || family.returned?.includes(sequence) === true) return
    ;(family.returned ??= []).push(sequence)
    this.#withReturned.add(family)
    this.#state.wakeups.requestTurn()
  }

  /** Called in the middle of a change of state, so the work is left to {@link release}. */
  ended(sequence: number): void {
    const family = this.#byParent.get(this.#parents[this.#indexFrom(sequence)] ?? 0)
    const isMember = family !== undefined && sequence >= family.first
    if (isMember && sequence === family.parent) this.#forget(family)
    else if (isMember) this.#changed.add(family)
    if (isMember || this.#withReturned.size > 0) this.#state.wakeups.requestTurn()
  }

  /** Called when messages at the cursor were discarded that only a count names. */
  someEnded(): void {
    this.#hasUnnamedEnds = true
    this.#state.wakeups.requestTurn()
  }

  /** Undefined unless the message waits for children. @throws if a read fails. */
  countsOf(parent: number): ChildCounts | undefined {
    const family = this.#familyOf(parent)
    if (family === undefined) return undefined
    const total = parent - family.first
    return { total, ended: Math.max(total - this.pendingOf(parent).length, 0) }
  }

  /** The pending children of a parent that waits, ascending. @throws if a read fails. */
  pendingOf(parent: number): number[] {
    const family = this.#familyOf(parent)
    const pending: number[] = []
    if (family === undefined) return pending
    for (let at = family.next; at < parent; at++) if (this.#isPending(at)) pending.push(at)
    for (const one of family.returned ?? []) if (this.#isPending(one)) pending.push(one)
    return pending
  }

  /**
   * Lets the parents come due whose children have all ended. Must be called in each turn, once the
   * scan for deferred messages is complete.
   */
  release(): void {
    if (this.#unread.length > 0) this.#tryReading()
    const { window, messages } = this.#state
    const changed = this.#changed
    for (const family of this.#withReturned) changed.add(family)
    // The oldest family is always checked, because a child that the log has lost ends without a call.
    const end = this.#hasUnnamedEnds ? window.cursor : 0
    this.#hasUnnamedEnds = false
    while (this.#oldest < this.#parents.length && !this.#byParent.has(this.#parents[this.#oldest]!))
      this.#oldest += 1
    for (let at = this.#oldest; at < this.#parents.length; at++) {
      const family = this.#byParent.get(this.#parents[at]!)
      if (family === undefined) continue
      if (at > this.#oldest && family.first >= end) break
      if (!this.#isPending(family.next) || family.first < end) changed.add(family)
    }
    if (changed.size === 0) return
    for (const family of changed) {
      if (!this.#hasEnded(family)) {
        messages.watches?.changed(family.parent)
        continue
      }
      this.#forget(family)
      messages.defer(family.parent, this.#clock.now())
    }
    changed.clear()
    this.#state.times.endDelays(this.#clock.now())
  }

  #hasEnded(family: Family): boolean {
    while (family.next < family.parent && !this.#isPending(family.next)) family.next += 1
    const { returned = [] } = family
    while (returned.length > 0 && !this.#isPending(returned.at(-1)!)) returned.pop()
    if (returned.length > 0) return false
    this.#withReturned.delete(family)
    return family.next === family.parent
  }

  #isPending(sequence: number): boolean {
    const { log, window, deferral } = this.#state
    if (sequence < log.firstSequence || !log.exists(sequence)) return false
    return (
      window.stateOf(sequence) !== SETTLED ||
      isWaiting(window, sequence, deferral.ahead.has(sequence))
    )
  }

  #forget(family: Family): void {
    this.#byParent.delete(family.parent)
    this.#changed.delete(family)
    this.#withReturned.delete(family)
    if (this.#parents.length <= 2 * this.#byParent.size) return
    this.#parents = this.#parents.filter((one) => this.#byParent.has(one))
    this.#oldest = 0
  }

  /** The index of the first parent from `sequence` on. */
  #indexFrom(sequence: number): number {
    const parents = this.#parents
    let [low, high] = [this.#oldest, parents.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (parents[middle]! < sequence) low = middle + 1
      else high = middle
    }
    return low
  }

  #familyOf(parent: number): Family | undefined {
    if (!waitsForChildren(this.#state.window, parent)) return undefined
    if (!this.#byParent.has(parent)) this.#read()
    return this.#byParent.get(parent)
  }

  /** @throws if a read fails. The parents that are left are read by the next call. */
  #read(): void {
    const { log, window } = this.#state
    const unread = this.#unread
    unread.sort((a, b) => b - a)
    for (; unread.length > 0; unread.pop()) {
      const parent = unread.at(-1)!
      if (!waitsForChildren(window, parent) || this.#byParent.has(parent)) continue
      const first = parent - (childCountOf(log.dueMsOf(parent)) ?? 0)
      const family = { parent, first, next: first, returned: undefined }
      const at = this.#indexFrom(parent)
      if (this.#parents[at] !== parent) this.#parents.splice(at, 0, parent)
      this.#byParent.set(parent, family)
      this.#changed.add(family)
    }
  }

  /** The log reports its read errors itself. */
  #tryReading(): void {
    try {
      this.#read()
    } catch (error) {
      if (isDefect(error)) throw error
      if (this.#isRereadDue) return
      this.#isRereadDue = true
      this.#clock.after(REREAD_MS, () => {
        this.#isRereadDue = false
        this.#state.wakeups.requestTurn()
      })
    }
  }
}
