import type { JobAnswer } from '@tsq/protocol'

export interface Answer extends JobAnswer {
  /** The HTTP address of the node that has answered. Absent if several answers were added up. */
  readonly node?: string
  /** Set if a replacement has gone ahead without nodes that have left discovery. It names them. */
  readonly warning?: string
}

export interface AskOptions {
  /** For `replace`, and the search before one: go ahead although a node that has left discovery may have the id. */
  readonly ignoresDeparted?: boolean
  /** For a `find` whose job the caller then changes: refuse a message id that several nodes have. */
  readonly isForChange?: boolean
}
