import { BatchScanner, type LogFiles, parseSegmentName, Segment } from '@tsq/broker'
import { frameBytesAt, TIMESTAMP_OFFSET, readUint32, type TimestampNs } from '@tsq/protocol'
import { isMissing } from '@tsq/protocol/system-errors'

import { readTopicRecord } from '../import/records.ts'

/**
 * Whether a topic's log still has every imported message, with valid checksums. An nsqd may be using it.
 * The channels' positions prove nothing about the others, since they also move past lost messages.
 */
export function hasWholeImport(files: LogFiles, folder: string): boolean {
  const record = readTopicRecord(folder)
  if (record === undefined) return false
  const { messages, lastTimestamp } = record
  if (messages === 0) return true
  let next = 1
  try {
    for (const batch of batchesIn(files, folder)) {
      const { firstSequence, count } = batch.header
      if (firstSequence !== next) return false
      next += count
      if (next <= messages) continue
      return (
        lastTimestamp === undefined ||
        hasTimestamp(batch.frames(), messages - firstSequence, lastTimestamp)
      )
    }
  } catch (error) {
    // A running nsqd may have deleted a segment since the folder was listed.
    if (!isMissing(error)) throw error
  }
  return false
}

function* batchesIn(files: LogFiles, folder: string): Generator<BatchScanner> {
  const firsts = files.list(folder).flatMap((name) => parseSegmentName(name) ?? [])
  for (const first of firsts.toSorted((a, b) => a - b)) {
    const descriptor = files.open(new Segment(folder, first).file, 'read')
    try {
      const fileBytes = files.size(descriptor)
      const scanner = new BatchScanner(files, descriptor, { checkFrames: true, fileBytes })
      while (scanner.next()) yield scanner
    } finally {
      files.close(descriptor)
    }
  }
}

function hasTimestamp(frames: Buffer, index: number, { high, low }: TimestampNs): boolean {
  let frame = 0
  for (let i = 0; i < index; i++) frame += frameBytesAt(frames, frame)
  const at = frame + TIMESTAMP_OFFSET
  return readUint32(frames, at) === high && readUint32(frames, at + 4) === low
}
