// Decides which process writes to the store, and keeps the caches of every process in step with it.

import type { Stamps } from '../activity/ids.ts'
import type { Observer } from '../store/observed.ts'
import type { Store, StoreReads } from '../store/store.ts'
import type { FeedChange } from '../timelines/updates.ts'

/** What the writer reports to all processes after a batch. */
export interface Notice {
  /** The stamps of the commands that are now in the store. */
  readonly applied: readonly string[]
  /** For realtime subscribers. */
  readonly changes: readonly FeedChange[]
}

/** One period as the writer. */
export interface Term {
  /** Its writes fail once the term has ended, even if this process is elected again. */
  readonly store: Store
  announce(notice: Notice): Promise<void>
  readonly ended: Promise<void>
}

export interface Candidate {
  /** Kept ahead of the stamps that other processes have written, whatever their clocks say. */
  readonly stamps: Stamps
  /** Whether this process could write: it has its topics and a connection to nsqd. */
  isEligible(): boolean
  elected(term: Term): void
  notified(notice: Notice): void
  /** Whether a request or a realtime subscriber waits for a notice. */
  awaitsNotices(): boolean
  lost(loss: Loss): void
}

export interface Coordinator {
  readonly store: StoreReads
  /** Identifies a store that several processes can share; undefined for a private one. */
  readonly sharedId: string | undefined
  readonly isWriter: boolean
  /** Why writes cannot be applied at the moment; undefined if they can. */
  readonly problem: string | undefined
  addObservers(...observers: readonly Observer[]): void
  /** Starts to take part in elections. */
  campaign(candidate: Candidate): Promise<void>
  /** Resolves when the observers know of every write that was committed before the call. */
  catchUp(): Promise<void> | undefined
  /** Stops campaigning, ends the term and closes the store. */
  close(): Promise<void>
}

/** The store no longer has writes that this process has seen in it. */
export interface Loss {
  /** A lower bound: the last writes may not have been seen. */
  readonly writes: number
  /** The time of the last write that it still has; undefined if there is none or it is not known. */
  readonly sinceMs: number | undefined
  /** The time of the last write that was seen. */
  readonly untilMs: number
}
