// A checkpoint file is a whole checkpoint in either format (plain.ts, frame.ts), followed by any number of frames of changes.

import { SequenceSet } from '../../window/sequence-set.ts'
import { crcOf, type MessageVisitor, type SavedChannel } from './contents.ts'
import { Frame } from './frame.ts'
import { plainLength, readPlain } from './plain.ts'

export interface CheckpointFile extends SavedChannel {
  /** Whether later changes are unreadable. The rest is a valid older checkpoint. An interrupted write does not count. */
  readonly hasDamagedChanges: boolean
}

/** Whether the bytes are one intact, whole checkpoint in format 1. */
export function isCheckpoint(content: Buffer): boolean {
  return content.length > 0 && plainLength(content) === content.length
}

/** Whether `changes` is an intact frame of changes that follows `last`, a checkpoint or frame. */
export function continuesCheckpoint(last: Buffer, changes: Buffer): boolean {
  const frame = Frame.at(changes)
  return frame?.bytes.length === changes.length && frame.previous === crcOf(last)
}

/** Returns undefined if the bytes are not a checkpoint. They are borrowed as long as the result is used. */
export function readCheckpoint(content: Buffer): CheckpointFile | undefined {
  const plainBytes = plainLength(content)
  const frames: Frame[] = []
  let rest = content.subarray(plainBytes)
  let previous = plainBytes > 0 ? crcOf(content) : undefined
  for (let frame = Frame.at(rest); frame && frame.previous === previous; frame = Frame.at(rest)) {
    frames.push(frame)
    previous = crcOf(frame.bytes)
    rest = rest.subarray(frame.bytes.length)
  }
  const plain = plainBytes > 0 ? readPlain(content.subarray(0, plainBytes)) : undefined
  // Nothing is ever appended to a file in format 1, so it has no incomplete frame.
  if (frames.length === 0 && rest.length > 0) return undefined
  const saved = frames.length === 0 ? plain : merge(plain, frames.toReversed())
  return saved && { ...saved, hasDamagedChanges: rest.length > 0 && !Frame.isCutShort(rest) }
}

/** The newest frame that lists a message, or names it as changed, has its state. @param frames the newest first. */
function merge(plain: SavedChannel | undefined, frames: readonly Frame[]): SavedChannel {
  const { position, leases } = frames[0]!
  const held = new SequenceSet()
  const dropped = new SequenceSet()
  const replaced = new SequenceSet()
  const addTo = (set: SequenceSet, from: number, to: number): void => {
    if (to - from > 64 && replaced.next(from) >= to) set.addRange(from, to)
    else for (let at = from; at < to; at++) if (!replaced.has(at)) set.add(at)
  }
  const addDropped = (from: number, to: number): void =>
    addTo(dropped, Math.max(from, position.cursor), to)
  for (const frame of frames) {
    frame.forEachRange('held', (from, to) => addTo(held, from, to))
    frame.forEachRange('dropped', addDropped)
    frame.forEachRange('changed', (from, to) => replaced.addRange(from, to))
  }
  for (const [from, to] of plain?.held.ranges() ?? []) addTo(held, from, to)
  for (const [from, to] of plain?.dropped.ranges() ?? []) addDropped(from, to)
  const forEach = (visit: MessageVisitor): void => {
    replaced.clear()
    const visitLatest: MessageVisitor = (sequence, dueMs, attempts, wasDelivered) => {
      if (!replaced.has(sequence)) visit(sequence, dueMs, attempts, wasDelivered)
    }
    for (const frame of frames) {
      frame.forEachMessage(visitLatest)
      frame.forEachRange('changed', (from, to) => replaced.addRange(from, to))
    }
    plain?.forEach(visitLatest)
  }
  return { ...position, ...(leases && { leases }), held, dropped, forEach }
}
