/** The result of a FIN, REQ or TOUCH. */
export type ResponseOutcome = 'done' | 'not in flight' | 'not owned'

/** Why a consumer requeues a message. Only `failed` counts as an attempt; an `unread` message never reached a handler. */
export type RequeueKind = 'failed' | 'postponed' | 'unread'

/** The channel has as many consumers as `--max-channel-consumers` allows. */
export class ChannelFull extends Error {
  override readonly name = 'ChannelFull'
  readonly code = 'E_SUB_FAILED'
}
