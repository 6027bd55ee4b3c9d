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
