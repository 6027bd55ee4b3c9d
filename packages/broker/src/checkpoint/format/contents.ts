// What a checkpoint holds, in any format.

import type { SequenceSet } from '../../window/sequence-set.ts'
import type { Range } from '../../log/holes.ts'
import type { Steps } from '../../base/steps.ts'
import type { SavedLeases } from './leases.ts'

/** Where both formats keep their CRC, and the flags with which the checked bytes begin. */
export const CRC_OFFSET = 8
export const FLAGS_OFFSET = 12
const PAUSED = 1
const EPOCH_SHIFT = 8

/** A channel's position, without its unsettled messages. */
export interface ChannelPosition {
  /** The next message to be delivered for the first time. */
  readonly cursor: number
  /** Deferred messages below are among the unsettled ones, or settled. */
  readonly absorbed: number
  readonly isPaused: boolean
  /** Below 2^24. */
  readonly epoch: number
  /** When the checkpoint was written, in Unix ms. Format 1 stores it only together with due times. */
  readonly writtenMs?: number
  /** All of the channel's leases, also in a frame of changes. Absent if there are none. */
  readonly leases?: SavedLeases
}

/**
 * @param dueMs Unix ms; 0 if the message may be delivered at once.
 * @param attempts deliveries so far that count.
 */
export type MessageVisitor = (
  sequence: number,
  dueMs: number,
  attempts: number,
  wasDelivered: boolean,
) => void

/** A checkpoint as it is read. Its messages stay encoded, since there may be millions. */
export interface SavedChannel extends ChannelPosition {
  /** Messages behind the cursor that wait for their key and were never delivered. */
  readonly held: SequenceSet
  /** Messages ahead of the cursor that are not to be delivered. */
  readonly dropped: SequenceSet
  /** Visits the other unsettled messages, in no order. */
  readonly forEach: (visit: MessageVisitor) => void
}

export interface CheckpointEncoder {
  /** Must be called in ascending order. */
  add: MessageVisitor
  /** Returns the checkpoint in parts. The first one has the header. @param held ascending ranges. */
  finish(held: Iterable<Range>): Steps<readonly Uint8Array[]>
}

/** Bit 0 means paused, and bits 8 to 31 are the channel's epoch. */
export function flagsOf({ epoch, isPaused }: ChannelPosition): number {
  return ((epoch << EPOCH_SHIFT) | (isPaused ? PAUSED : 0)) >>> 0
}

export function readFlags(header: Buffer): Pick<ChannelPosition, 'isPaused' | 'epoch'> {
  const flags = header.readUInt32BE(FLAGS_OFFSET)
  return { isPaused: (flags & PAUSED) !== 0, epoch: flags >>> EPOCH_SHIFT }
}

/** The CRC in a header, by which later changes refer to it. */
export function crcOf(header: Uint8Array): number {
  return new DataView(header.buffer, header.byteOffset).getUint32(CRC_OFFSET)
}
