export type MemberlistErrorCode =
  /** Invalid options; the message lists them. */
  | 'ERR_OPTION'
  /** An invalid argument. Nothing was sent. */
  | 'ERR_ARGUMENT'
  /** A key has the wrong length, or cannot be added, used or removed. */
  | 'ERR_KEY'
  /** The address or port cannot be listened on. */
  | 'ERR_BIND'
  /** None of the addresses could be joined; `cause` has the error for each. */
  | 'ERR_JOIN'
  /** The payload exceeds the size limit. Nothing was sent. */
  | 'ERR_TOO_BIG'
  /** No member has that name. */
  | 'ERR_UNKNOWN_MEMBER'
  /** The operation timed out. */
  | 'ERR_TIMEOUT'
  /** A connection to a member failed, or was refused by it. */
  | 'ERR_CONNECTION'
  /** This member was closed, or has left and cannot join again. */
  | 'ERR_CLOSED'

/** The type of all errors of this package. Match on `code`: messages may change, codes do not. */
export class MemberlistError extends Error {
  override readonly name = 'MemberlistError'
  readonly code: MemberlistErrorCode

  /** @internal */
  constructor(code: MemberlistErrorCode, text: string, cause?: unknown) {
    super(text, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
