/** The result of a FIN, REQ or TOUCH. */
export type ResponseOutcome = 'done' | 'not in flight' | 'not owned'

/**
 * The result of a response or renewal with a lease. `elsewhere` means that the lease may still be
 * valid: its message is of another log, or this node does not serve the log now. `unsaved` means
 * that a response has ended it, but that a crash or a failover could still undo that response.
 */
export type LeaseOutcome = 'done' | 'unsaved' | 'lost' | 'elsewhere'

/** Why a consumer requeues a message. `postponed` counts no attempt, and neither does `unread`, which never reached a handler. */
export type RequeueKind = 'failed' | 'postponed' | 'unread' | ReportedFailure

/** A failure with details. It is otherwise the same as `failed`. */
export interface ReportedFailure {
  /** Whether the message is dead-lettered now, regardless of `max_attempts`. */
  readonly isRejected: boolean
  /** The consumer's description. It is stored only if this failure makes a dead letter. */
  readonly error: string | undefined
  readonly stack?: string
  /** Set if it is not the handler that has failed, so that no attempt is used. See `RequeueFlag`. */
  readonly excuse?: 'interrupted' | 'unhandled'
}

/** The channel has as many consumers as `--max-channel-consumers` allows. */
export class ChannelFull extends Error {
  override readonly name = 'ChannelFull'
  readonly code = 'E_SUB_FAILED'
}
