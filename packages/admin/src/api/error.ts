import type { AdminResult } from './types.ts'

export type AdminErrorCode =
  | 'INVALID_ARGUMENT'
  | 'NO_CLUSTER'
  | 'UNREACHABLE'
  | 'INCOMPLETE'
  | 'NOT_SUPPORTED'
  | 'NODE_NOT_FOUND'
  | 'TOPIC_NOT_FOUND'
  | 'CHANNEL_NOT_FOUND'
  | 'MESSAGE_NOT_FOUND'
  | 'SCHEDULE_NOT_FOUND'
  | 'COPY_NOT_FOUND'
  | 'SCHEDULE_CONFLICT'
  | 'CHANNEL_EXISTS'
  | 'TOPIC_PROTECTED'
  | 'WOULD_DISCARD'
  | 'AMBIGUOUS_ID'
  | 'CLOSED'

/** An operation failed. Unless the code is `INCOMPLETE`, nothing was changed. */
export class AdminError extends Error {
  override readonly name = 'AdminError'
  readonly code: AdminErrorCode
  /** The outcome on each node, if any was contacted. */
  readonly result: AdminResult | undefined

  constructor(code: AdminErrorCode, message: string, result?: AdminResult) {
    super(message)
    this.code = code
    this.result = result
  }
}
