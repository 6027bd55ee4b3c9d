/** Error codes exactly as they begin an error frame. */
export type ErrorCode =
  | 'E_BAD_PROTOCOL'
  | 'E_INVALID'
  | 'E_BAD_BODY'
  | 'E_BAD_TOPIC'
  | 'E_BAD_CHANNEL'
  | 'E_BAD_MESSAGE'
  | 'E_PUB_FAILED'
  | 'E_MPUB_FAILED'
  | 'E_DPUB_FAILED'
  | 'E_SUB_FAILED'
  | 'E_IDENTIFY_FAILED'
  | 'E_AUTH_DISABLED'
  | 'E_AUTH_FAILED'
  | 'E_AUTH_ERROR'
  | 'E_AUTH_FIRST'
  | 'E_UNAUTHORIZED'
  | 'E_UNDECLARED'
  | 'E_ID_TAKEN'
  | 'E_FIN_FAILED'
  | 'E_REQ_FAILED'
  | 'E_TOUCH_FAILED'
  | 'E_LEASE_LOST'
  | 'E_LEASE_ELSEWHERE'

/**
 * Ends the error frame of a refused publish that any other node takes, in its key's order. It
 * follows the description, because clients decide by the first word whether to retry.
 */
export const USE_ANOTHER_NODE = '[USE_ANOTHER_NODE]'

/** Stands between a topic's name and its new count, in the refusal of a publish during a change of `partitions`. */
export const CHANGING_PARTITIONS = ' is changing to '

const NON_FATAL: ReadonlySet<string> = new Set([
  'E_ID_TAKEN',
  'E_FIN_FAILED',
  'E_REQ_FAILED',
  'E_TOUCH_FAILED',
  'E_LEASE_LOST',
  'E_LEASE_ELSEWHERE',
])

/** Whether nsqd closes the connection after an error frame with this code. */
export function isFatalErrorCode(code: string): boolean {
  return !NON_FATAL.has(code)
}

/**
 * The peer violated the protocol, or its command failed. When `fatal`, a server sends the error frame and then closes
 * the connection.
 */
export class ProtocolError extends Error {
  override readonly name = 'ProtocolError'
  readonly code: ErrorCode
  readonly fatal: boolean

  /** @param description the text after the code on the wire; empty for a bare code. */
  constructor(code: ErrorCode, description: string, options?: ErrorOptions) {
    super(description === '' ? code : `${code} ${description}`, options)
    this.code = code
    this.fatal = isFatalErrorCode(code)
  }
}
