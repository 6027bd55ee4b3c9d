// Hot while a parent waits: `ended` runs for every message that is settled.

import type { ChildCounts } from '@tsq/protocol'

import { isDefect } from '../../base/assert.ts'
import type { Steps } from '../../base/steps.ts'
import { childCountOf, type Children, isParentTime, requiredChildrenAt } from '../../log/parents.ts'
import { findOne } from '../../log/reading/log-reader.ts'
import type { Clock } from '../../time/clock.ts'
import { DEFERRED, SETTLED } from '../../window/cells.ts'
import type { WindowView } from '../../window/window.ts'
import type { ChildRetries, ChildrenVerdict } from '../host.ts'
import { isWaiting } from '../operations/dropping.ts'
import type { ChannelState } from '../state.ts'

/** The pause before a read that has failed is tried again. */
const REREAD_MS = 4_000
/** How many steps of verdicts are taken per turn. */
const MAX_STEPS = 32

interface FamiliesHost {
  childRetriesOf(parent: number): ChildRetries | undefined
  judge(children: Children): Steps<ChildrenVerdict>
  deadLetter(parent: number, error: string): void
}

interface Family {
  readonly parent: number
  /** It equals `parent` for a retry or a rerun, before which no children lie. */
  readonly first: number
  readonly total: number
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
 * The parents that wait in one channel. Once none of a parent's children is pending, which the window
 * tells, their records decide whether the parent comes due or dies. So nothing here is saved, and no
 * crash can leave it wrong.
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
  /** The families whose children have all ended, each with the rest of the work on its verdict. */
  readonly #judging = new Map<Family, Steps<ChildrenVerdict>>()
  /** The pending parents whose children have succeeded. */
  readonly #cleared = new Set<number>()
  #hasUnnamedEnds = false
  #isRereadDue = false
  readonly #state: ChannelState
  readonly #clock: Clock
  readonly #host: FamiliesHost

  constructor(state: ChannelState, clock: Clock, host: FamiliesHost) {
    this.#host = host
    this.#state = state
    this.#clock = clock
  }

  get isEmpty(): boolean {
    return this.#byParent.size === 0 && this.#unread.length === 0 && this.#cleared.size === 0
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

  mayRun(parent: number): boolean {
    return this.#cleared.has(parent)
  }

  /** Makes a parent that has not started also wait for the retry of a dead child. @throws if a read fails. */
  addReturned(parent: number, sequence: number): void {
    // The child names only its parent's first message, so any verdict on a later run may be outdated.
    this.#cleared.clear()
    for (const family of this.#judging.keys()) this.#changed.add(family)
    this.#judging.clear()
    this.#state.wakeups.requestTurn()
    const family = this.#familyOf(parent)
    if (family === undefined || family.returned?.includes(sequence) === true) return
    ;(family.returned ??= []).push(sequence)
    this.#withReturned.add(family)
  }

  /** Called in the middle of a change of state, so the work is left to {@link release}. */
  ended(sequence: number): void {
    const family = this.#byParent.get(this.#parents[this.#indexFrom(sequence)] ?? 0)
    const isMember = family !== undefined && sequence >= family.first
    if (isMember && sequence === family.parent) this.#forget(family)
    else if (isMember) this.#changed.add(family)
    const wasCleared = this.#cleared.delete(sequence)
    if (isMember || wasCleared || this.#withReturned.size > 0) this.#state.wakeups.requestTurn()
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
    const { total } = family
    return { total, ended: Math.max(total - this.pendingOf(parent).length, 0) }
  }

  /** The pending children of a parent that waits, ascending. @throws if a read fails. */
  pendingOf(parent: number): number[] {
    const family = this.#familyOf(parent)
    const pending: number[] = []
    if (family === undefined) return pending
    for (let at = family.next; at < parent; at++) if (this.#isPending(at)) pending.push(at)
    return [...pending, ...(this.#host.childRetriesOf(parent)?.pending ?? [])]
  }

  /**
   * Lets the parents come due or die whose children have all ended. Must be called in each turn, once
   * the scan for deferred messages is complete.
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
    for (const family of changed) {
      if (this.#judging.has(family)) continue
      if (this.#hasEnded(family)) this.#judging.set(family, this.#judge(family.parent))
      else messages.watches?.changed(family.parent)
    }
    if (changed.size > 0) changed.clear()
    if (this.#judging.size > 0 && !this.#isRereadDue) this.#continueJudging()
  }

  *#judge(parent: number): Steps<ChildrenVerdict> {
    // The filter skips such a parent once it is due, so it must not become a dead letter.
    if (this.#state.messages.filter?.excludes(parent) === true) return 'succeeded'
    const children = this.#requiredChildrenOf(parent)
    return children === undefined ? 'succeeded' : yield* this.#host.judge(children)
  }

  /** @throws if a read fails. */
  #requiredChildrenOf(parent: number): Children | undefined {
    const found = findOne(this.#state.log, parent)
    if (found.kind === 'gap' && found.error !== undefined) throw found.error
    if (found.kind === 'gap' || !found.hasHeaders) return undefined
    return requiredChildrenAt(found.bytes, found.start)
  }

  #continueJudging(): void {
    let stepsLeft = MAX_STEPS
    for (const [family, steps] of this.#judging) {
      if (stepsLeft-- === 0) break
      const verdict = this.#step(steps)
      if (verdict === undefined) continue
      const { parent } = family
      if (verdict === 'unknown') {
        this.#judging.set(family, this.#judge(parent))
        this.#readLater()
        continue
      }
      this.#forget(family)
      if (verdict === 'succeeded') {
        this.#cleared.add(parent)
        this.#state.messages.defer(parent, this.#clock.now())
      } else {
        this.#host.deadLetter(parent, verdict.error)
      }
    }
    this.#state.times.endDelays(this.#clock.now())
    if (this.#judging.size > 0 && !this.#isRereadDue) this.#state.wakeups.requestTurn()
  }

  /** Undefined while more steps are needed. The log reports its read errors itself. */
  #step(steps: Steps<ChildrenVerdict>): ChildrenVerdict | undefined {
    try {
      const step = steps.next()
      // A generator that has thrown a defect is done, and has no value.
      return step.done === true ? (step.value ?? 'unknown') : undefined
    } catch (error) {
      if (isDefect(error)) throw error
      return 'unknown'
    }
  }

  #hasEnded(family: Family): boolean {
    while (family.next < family.parent && !this.#isPending(family.next)) family.next += 1
    const { returned = [] } = family
    while (returned.length > 0 && !this.#isPending(returned.at(-1)!)) returned.pop()
    if (returned.length > 0) return false
    this.#withReturned.delete(family)
    if (family.next < family.parent) return false
    // A parent that waits again was not told of the retries of its children.
    const retries = this.#host.childRetriesOf(family.parent)
    if (retries === undefined) return true
    family.returned = [...retries.pending]
    this.#withReturned.add(family)
    return false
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
    this.#judging.delete(family)
    if (this.#parents.length <= 2 * this.#byParent.size) return
    this.#parents = this.#parents.slice(this.#oldest).filter((one) => this.#byParent.has(one))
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
      const count = childCountOf(log.dueMsOf(parent))
      const first = parent - (count ?? 0)
      const total = count ?? this.#requiredChildrenOf(parent)?.count ?? 0
      const family = { parent, first, total, next: first, returned: undefined }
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
      this.#readLater()
    }
  }

  #readLater(): void {
    if (this.#isRereadDue) return
    this.#isRereadDue = true
    this.#clock.after(REREAD_MS, () => {
      this.#isRereadDue = false
      this.#state.wakeups.requestTurn()
    })
  }
}
