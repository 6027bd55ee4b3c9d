import type { HeaderFinder } from '@tsq/protocol'

/** Where a message's frame is. */
export interface FoundFrame {
  readonly kind: 'frame'
  /** Borrowed until the next pause. */
  readonly bytes: Buffer
  readonly start: number
  readonly isDeferred: boolean
  /** As stored: Unix ms, the marker of a single channel, or 0. */
  readonly dueMs: number
  readonly hasHeaders: boolean
}

/** A header's value as it is stored: without its quotes, but with its escapes. */
export function headerTextOf(
  { bytes, start, hasHeaders }: FoundFrame,
  header: HeaderFinder,
): string | undefined {
  if (!hasHeaders || !header.findInFrame(bytes, start)) return undefined
  return bytes.toString('utf8', header.start, header.end)
}
