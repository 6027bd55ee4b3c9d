import type { Steps } from '@tsq/broker'

import type { EntryKind } from '../record/record.ts'

/** The topics that a stream replicates. */
export interface ReplicationSource {
  topics(): Iterable<SourceTopic>
  /** Undefined if the topic has been deleted. */
  find(epoch: number): SourceTopic | undefined
}

export interface SourceTopic {
  readonly epoch: number
  readonly name: string
  readonly channels: Iterable<string>
  /** The sequence number after the newest message. */
  readonly end: number
  /** Ranges of unused sequence numbers, end exclusive. Each unclean shutdown skips millions. */
  readonly holes: Iterable<readonly [from: number, to: number]>
  /** When the oldest pending message that is not synced to disk was written, on the broker's clock; Infinity if there is none. */
  readonly unsyncedSinceMs: number
  /** Whether a channel, or the first channel to be created, still needs a message in the range (end exclusive). */
  hasPending(from: number, to: number): boolean
  /** Every message from this one on is pending, as far as the channels' cursors tell. */
  readonly pendingFrom: number
  /** How many messages of the range the local log has, pending or not. */
  count(from: number, to: number): number
  /** The current content of `topic.json`. */
  state(): Uint8Array
  /** The current content of `settings.json`; undefined if the topic has never had overrides. */
  settings(): Uint8Array | undefined
  /**
   * The channel's current checkpoint, in parts. Undefined if the channel has been deleted, or if a newer checkpoint was
   * replicated while this one was being built, since this one would overwrite it.
   */
  checkpoint(channel: string): Steps<readonly Uint8Array[] | undefined>
  /** The approximate size of the messages `from`…`to` (exclusive). */
  bytes(from: number, to: number): number
  /**
   * The readable messages in `from`…`to` (exclusive), as batches that contain no others. Each buffer is valid until the next one
   * is requested.
   */
  batches(from: number, to: number): Iterable<Buffer>
}

/** Accepts entries for a stream. The entries of one topic are written in order. */
export interface EntrySink {
  /** Adds an entry of any size. Its bytes are copied. */
  add(kind: EntryKind, topic: number, parts: readonly Uint8Array[]): void
  /** Rewrites the owner record in the same term, after everything added so far. */
  writeOwnerRecord(): void
  /**
   * Resolves once everything added so far is acknowledged and indexed. There is no timeout.
   *
   * @throws {StreamLost} even if nothing was queued.
   */
  settled(): Promise<void>
}
