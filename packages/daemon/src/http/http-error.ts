/** An error response. The message is one of NSQ's codes, such as `MISSING_ARG_TOPIC`. */
export class HttpError extends Error {
  override readonly name = 'HttpError'
  readonly code = 'ERR_HTTP_STATUS'
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** An explanation for people. It is sent as a separate field, because programs compare the text. */
  readonly detail: string | undefined

  constructor(
    status: number,
    text: string,
    headers: Readonly<Record<string, string>> = {},
    detail?: string,
  ) {
    super(text)
    this.status = status
    this.headers = headers
    this.detail = detail
  }
}
