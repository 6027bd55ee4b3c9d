// What the checkpointer, compaction and admin operations may do with a channel. Sessions have `ConsumerChannel`.

import type { ChannelName } from '@tsq/protocol'

import type { SaveState } from '../checkpoint/save-state.ts'
import type { Snapshot } from '../checkpoint/snapshot.ts'
import type { Holes, Range } from '../log/holes.ts'
import type { ChannelView } from '../peek/listing.ts'

/** What all of them may read. */
export interface ObservedChannel {
  readonly name: ChannelName
  readonly isEphemeral: boolean
  readonly isExiting: boolean
  /** Changes whenever the channel moves back. */
  readonly epoch: number
  readonly cursor: number
  readonly absorbedSequence: number
  view(): ChannelView
}

/** Reads a channel's state and records how far it is saved. It changes no message. */
export interface CheckpointedChannel extends ObservedChannel {
  readonly isPaused: boolean
  isUnsaved: boolean
  readonly saves: SaveState
  readonly listedCount: number
  readonly wallOffsetMs: number
  snapshot(): Snapshot
  markChanged(): void
  onceSaved(saved: () => void): void
  trim(): void
}

/** Finds the messages that a channel still needs, and tells it which ones are gone. */
export interface CompactedChannel extends ObservedChannel {
  readonly ttlMs: number
  firstUndelivered(from?: number): number
  compacted(deferred: Holes): readonly Range[]
}

/** Moves a channel, or removes messages from it, for an operator. */
export interface AdministeredChannel extends ObservedChannel {
  readonly pendingCount: number
  absorbBelow(end: number): void
  seek(sequence: number): void
  copy(other: this, end?: number): void
  take(sequences: readonly number[], isDone: boolean): readonly number[]
  onceDurable(saved: () => void): void
}
