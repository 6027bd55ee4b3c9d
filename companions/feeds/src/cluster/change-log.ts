// Each write to a shared store also appends an entry to a log in that store. A process reads the new entries before it
// serves a request, so its caches never hide a write that was acknowledged through another process.

import { timeOfId } from '../activity/ids.ts'
import { COUNTS, nameOf, TIMELINES, within } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'
import type { Loss, Notice } from './coordinator.ts'

export const LOG = 'log '
const ENTRIES_PER_READ = 100
/** How many entries are remembered, to recognize a store that has lost them. */
const REMEMBERED = 10_000
/** Observers use the values of these keys, and only the names of others. */
const WITH_VALUES = ['activity ', 'marks ', COUNTS]

export interface LogEntry {
  /** A stamp that is newer than every command applied so far. */
  readonly clock: string
  readonly changes: readonly (readonly [key: string, value?: string])[]
  readonly notice?: Notice
}

export interface LogListener {
  entry(entry: LogEntry): void
  lost(loss: Loss): void
}

export const logKey = (position: number): string => LOG + String(position).padStart(16, '0')
export const positionOf = (key: string): number => Number(key.slice(LOG.length))

/** Reduces a write to what observers need. */
export function summarize(changes: readonly Change[]): LogEntry['changes'] {
  const timelines = new Set<string>()
  const others: [string, string?][] = []
  for (const [key, value] of changes) {
    if (key.startsWith(TIMELINES)) timelines.add(nameOf(key))
    else if (value === undefined || !WITH_VALUES.some((prefix) => key.startsWith(prefix)))
      others.push([key])
    else others.push([key, value])
  }
  return [...others, ...[...timelines].map((name) => [name] as const)]
}

export class ChangeLog {
  readonly observers: Observer[] = []
  readonly #store: StoreReads
  readonly #listener: LogListener
  /** The clocks of the latest entries, by position. No two entries have the same. */
  readonly #clocks = new Map<number, string>()
  #position: number
  /** How often the store was doubted, and how many of those doubts have been checked. */
  #doubts = 0
  #checked = 0
  #reading: Promise<void> | undefined
  #nextReading: Promise<void> | undefined

  constructor(store: StoreReads, position: number, listener: LogListener) {
    this.#store = store
    this.#position = position
    this.#listener = listener
  }

  get position(): number {
    return this.#position
  }

  /** Callers share a read, but never one that began before their call. */
  catchUp(): Promise<void> {
    if (this.#reading === undefined) {
      return (this.#reading = this.#read().finally(() => (this.#reading = undefined)))
    }
    const again = (): Promise<void> => {
      this.#nextReading = undefined
      return this.catchUp()
    }
    // After a failure, waiting callers fail too rather than wait for a second timeout.
    return (this.#nextReading ??= this.#reading.then(again, (error: unknown) => {
      this.#nextReading = undefined
      throw error
    }))
  }

  /** Takes an entry that was read, or that this process wrote. */
  receive(position: number, entry: LogEntry): void {
    if (position <= this.#position) return
    // The entries in between were pruned while this process was stalled or disconnected.
    if (position > this.#position + 1) this.#restart(position - 1)
    this.#position = position
    this.#clocks.set(position, entry.clock)
    this.#clocks.delete(position - REMEMBERED)
    for (const observer of this.observers) observer.changed(entry.changes as readonly Change[])
    this.#listener.entry(entry)
  }

  /** Makes the next read drop all caches, and check that the store still has the entries that were seen. */
  doubt(): void {
    this.#doubts++
  }

  /** Drops all caches and continues after this position. */
  #restart(position: number): void {
    this.#position = position
    for (const observer of this.observers) observer.forget()
  }

  async #read(): Promise<void> {
    for (;;) {
      while (this.#checked !== this.#doubts) await this.#check()
      const range = {
        ...within(LOG, ENTRIES_PER_READ),
        after: logKey(this.#position),
        needsPrimary: true,
      }
      const entries = await this.#store.range(range)
      // They may continue another history.
      if (this.#checked !== this.#doubts) continue
      for (const [key, text] of entries) {
        if (positionOf(key) > this.#position)
          this.receive(positionOf(key), JSON.parse(text) as LogEntry)
      }
      if (entries.length < ENTRIES_PER_READ) return
    }
  }

  async #check(): Promise<void> {
    const doubts = this.#doubts
    const known = this.#position
    const { position, clock } = await this.#lastCommon(known)
    this.#checked = doubts
    if (position === known) {
      this.#restart(this.#position)
      return
    }
    const sinceMs = millisOf(clock ?? this.#clocks.get(position))
    const untilMs = millisOf(this.#clocks.get(known)) ?? Date.now()
    for (const at of this.#clocks.keys()) if (at > position) this.#clocks.delete(at)
    this.#restart(position)
    this.#listener.lost({ writes: known - position, sinceMs, untilMs })
  }

  /** The newest entry that is not known to be lost. Another writer may have reused the positions of lost ones. */
  async #lastCommon(known: number): Promise<{ position: number; clock?: string }> {
    let oldest = known + 1
    for (let limit = 1; ; limit = ENTRIES_PER_READ) {
      const range = { ...within(LOG, limit), before: logKey(oldest), isBackward: true }
      const entries = await this.#store.range(range)
      for (const [key, text] of entries) {
        oldest = positionOf(key)
        const { clock } = JSON.parse(text) as LogEntry
        if ((this.#clocks.get(oldest) ?? clock) === clock) return { position: oldest, clock }
      }
      if (entries.length < limit) break
    }
    // The earlier entries were pruned, unless there are none at all: the newest is always kept.
    const isEmpty = (await this.#store.range(within(LOG, 1))).length === 0
    return { position: isEmpty ? 0 : oldest - 1 }
  }
}

function millisOf(stamp: string | undefined): number | undefined {
  return stamp === undefined ? undefined : timeOfId(stamp) / 1_000
}
