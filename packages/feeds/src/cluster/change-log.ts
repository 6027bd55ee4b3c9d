// Each write to a shared store also appends an entry to a log in that store. A process reads the new entries before it
// serves a request, so its caches never hide a write that was acknowledged through another process.

import { COUNTS, nameOf, TIMELINES, within } from '../store/keys.ts'
import type { Observer } from '../store/observed.ts'
import type { Change, StoreReads } from '../store/store.ts'
import type { Notice } from './coordinator.ts'

export const LOG = 'log '
const ENTRIES_PER_READ = 100
/** Observers use the values of these keys, and only the names of others. */
const WITH_VALUES = ['activity ', 'marks ', COUNTS]

export interface LogEntry {
  /** A stamp that is newer than every command applied so far. */
  readonly clock: string
  readonly changes: readonly (readonly [key: string, value?: string])[]
  readonly notice?: Notice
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
  readonly #onEntry: (entry: LogEntry) => void
  #position: number
  #reading: Promise<void> | undefined
  #nextReading: Promise<void> | undefined

  constructor(store: StoreReads, position: number, onEntry: (entry: LogEntry) => void) {
    this.#store = store
    this.#position = position
    this.#onEntry = onEntry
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
    if (position > this.#position + 1) this.restart(position - 1)
    this.#position = position
    for (const observer of this.observers) observer.changed(entry.changes as readonly Change[])
    this.#onEntry(entry)
  }

  /** Drops all caches and continues after this position. */
  restart(position: number): void {
    this.#position = position
    for (const observer of this.observers) observer.forget()
  }

  async #read(): Promise<void> {
    for (;;) {
      const range = { ...within(LOG, ENTRIES_PER_READ), after: logKey(this.#position) }
      const entries = await this.#store.range(range)
      for (const [key, text] of entries) {
        if (positionOf(key) > this.#position)
          this.receive(positionOf(key), JSON.parse(text) as LogEntry)
      }
      if (entries.length < ENTRIES_PER_READ) return
    }
  }
}
