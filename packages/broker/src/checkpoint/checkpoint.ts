// Checkpoints as plain values, for code that inspects or edits one without a channel. `format/` has the grammars.

import { countUpTo } from '../base/sorted.ts'
import type { Range } from '../log/holes.ts'
import { doAll } from '../base/steps.ts'
import type { ChannelPosition } from './format/contents.ts'
import { PlainEncoder } from './format/plain.ts'
import { readCheckpoint } from './format/reading.ts'
import { UnsettledMessages } from './unsettled.ts'

/** The persistent state of a channel. */
export interface ChannelCheckpoint extends ChannelPosition {
  readonly unsettled: UnsettledMessages
  /** Messages ahead of the cursor that are not to be delivered, ascending. */
  readonly dropped: readonly number[]
  /** Messages behind the cursor that wait for their key and are not among `unsettled`, ascending. Absent if there are none. */
  readonly held?: readonly Range[]
}

/** Encodes in format 1. */
export function encodeCheckpoint(checkpoint: ChannelCheckpoint): readonly Uint8Array[] {
  const { unsettled, dropped, held = [] } = checkpoint
  const encoder = new PlainEncoder(
    checkpoint,
    dropped.map((sequence) => [sequence, sequence + 1]),
  )
  for (let i = 0; i < unsettled.length; i++) {
    const wasDelivered = unsettled.wasDelivered[i] === 1
    encoder.add(unsettled.sequence[i]!, unsettled.dueMs[i]!, unsettled.attempts[i]!, wasDelivered)
  }
  return doAll(encoder.finish(held))
}

/** Returns undefined if the bytes are not a checkpoint. */
export function decodeCheckpoint(content: Buffer): ChannelCheckpoint | undefined {
  const saved = readCheckpoint(content)
  if (saved === undefined) return undefined
  const { held, dropped: droppedSet, forEach, hasDamagedChanges: _, ...position } = saved
  let count = 0
  forEach(() => (count += 1))
  const unsettled = new UnsettledMessages(count)
  forEach((sequence) => (unsettled.sequence[unsettled.length++] = sequence))
  unsettled.sequence.sort()
  forEach((sequence, dueMs, attempts, wasDelivered) => {
    const at = countUpTo(unsettled.sequence, sequence) - 1
    unsettled.dueMs[at] = dueMs
    unsettled.attempts[at] = attempts
    unsettled.wasDelivered[at] = wasDelivered ? 1 : 0
  })
  const dropped: number[] = []
  for (const [from, to] of droppedSet.ranges()) for (let at = from; at < to; at++) dropped.push(at)
  return { ...position, unsettled, dropped, ...(held.count > 0 && { held: [...held.ranges()] }) }
}
