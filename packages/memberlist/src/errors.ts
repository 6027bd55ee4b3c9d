export type MemberlistErrorCode =
  /** Options that cannot be used; the text names all of them. */
  | 'ERR_OPTION'
  /** An argument that cannot be used. Nothing was sent. */
  | 'ERR_ARGUMENT'
  /** A key of the wrong length, or one that can't be used or removed now. */
  | 'ERR_KEY'
  /** The address or port cannot be listened on. */
  | 'ERR_BIND'
  /** None of the addresses given could be joined; `cause` has what each said. */
  | 'ERR_JOIN'
  /** More bytes than fit. Nothing was sent. */
  | 'ERR_TOO_BIG'
  /** No member has that name. */
  | 'ERR_UNKNOWN_MEMBER'
  /** It took longer than allowed. */
  | 'ERR_TIMEOUT'
  /** A connection to a member failed, or was refused by it. */
  | 'ERR_CONNECTION'
  /** This member was closed, or has left and cannot join again. */
  | 'ERR_CLOSED'

/** Every error that a caller gets. Match on `code`: texts may change, codes do not. */
export class MemberlistError extends Error {
  override readonly name = 'MemberlistError'
  readonly code: MemberlistErrorCode

  /** @internal */
  constructor(code: MemberlistErrorCode, text: string, cause?: unknown) {
    super(text, cause === undefined ? undefined : { cause })
    this.code = code
  }
}
