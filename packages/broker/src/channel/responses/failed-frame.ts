import { frameBytesAt } from '@tsq/protocol'

import type { TopicLog } from '../../log/topic-log.ts'
import type { FoundFrame } from '../../log/reading/found-frame.ts'
import { LogReader } from '../../log/reading/log-reader.ts'

/**
 * Finds the frame of a message whose delivery has failed, and blocks on the disk if it must. The
 * bytes are borrowed until the next read. Undefined if the message cannot be read.
 */
export function failedFrameOf(
  log: TopicLog,
  sequence: number,
): Pick<FoundFrame, 'bytes' | 'start' | 'hasHeaders'> | undefined {
  const chunk = log.chunkAt(sequence) ?? log.readRandom(sequence)
  if (chunk === undefined) {
    const found = new LogReader(log).find(sequence)
    return found.kind === 'frame' ? found : undefined
  }
  const start = chunk.offsetOf(sequence)
  log.noteRandomUse(frameBytesAt(chunk.bytes, start))
  return { bytes: chunk.bytes, start, hasHeaders: chunk.hasHeaders(sequence) }
}
