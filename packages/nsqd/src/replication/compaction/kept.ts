import type { Steps } from '@tsq/broker'

import type { EntryKind } from '../record/record.ts'

/** The topics that a stream is a copy of: those of one broker. */
export interface Kept {
  topics(): Iterable<KeptTopic>
  /** Undefined where the topic is gone. */
  find(epoch: number): KeptTopic | undefined
}

export interface KeptTopic {
  readonly epoch: number
  readonly name: string
  readonly channels: Iterable<string>
  /** Behind its newest message. */
  readonly end: number
  /** Numbers without a message, ends exclusive. There are millions after each unclean stop. */
  readonly holes: Iterable<readonly [from: number, to: number]>
  /** Since when, on the broker's clock, there are messages that a power cut may take from the own disk; Infinity if there are none. */
  readonly unsyncedSinceMs: number
  /** Whether a message of the range, end exclusive, is pending to a channel, or to the first channel to come. */
  hasPending(from: number, to: number): boolean
  /** What `topic.json` holds now. */
  state(): Uint8Array
  /** What `settings.json` holds now; undefined if nothing was ever said of the topic. */
  settings(): Uint8Array | undefined
  /**
   * How a channel stands now, in parts. Undefined where it is gone, and where a newer checkpoint went to the stream since the first
   * step: this one would undo it.
   */
  checkpoint(channel: string): Steps<readonly Uint8Array[] | undefined>
  /** About how much the messages `from`…`to` (exclusive) take. */
  bytes(from: number, to: number): number
  /**
   * The messages `from`…`to` (exclusive) that there still are and that can be read, as batches with just these. The bytes are lent
   * until the next one.
   */
  batches(from: number, to: number): Iterable<Buffer>
}

/** Where entries of a stream go. They are written in the order of their topic. */
export interface Outgoing {
  /** Adds an entry of any size. Its bytes are copied. */
  add(kind: EntryKind, topic: number, parts: readonly Uint8Array[]): void
  /** Writes the owner record again, with the same term, behind everything added so far. */
  stateOwner(): void
  /**
   * Resolves once all that was added so far is acknowledged, and in the ledger, however long that takes.
   *
   * @throws {StreamLost} also where nothing was waiting.
   */
  settled(): Promise<void>
}
