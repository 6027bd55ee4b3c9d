import type { JobAnswer } from '@tsq/protocol'

export interface Answer extends JobAnswer {
  /** The HTTP address of the node that has answered. */
  readonly node: string
}
