import type { HttpErrorCode } from './error-codes.ts'

/** The `message` of an error response: a declared code, which an explanation may follow. */
export type HttpErrorText = HttpErrorCode | `${HttpErrorCode}${' ' | ': '}${string}`

/** An error response. Its message begins with a code, such as `MISSING_ARG_TOPIC`. */
export class HttpError extends Error {
  override readonly name = 'HttpError'
  readonly code = 'ERR_HTTP_STATUS'
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** An explanation for people. It is sent as a separate field, because programs compare the text. */
  readonly detail: string | undefined

  constructor(
    status: number,
    text: HttpErrorText,
    headers: Readonly<Record<string, string>> = {},
    detail?: string,
  ) {
    super(text)
    this.status = status
    this.headers = headers
    this.detail = detail
  }

  /**
   * A response that has only prose, such as `NOK - draining`. It is for the texts that NSQ and
   * earlier releases have fixed. A new error gets a code.
   */
  static withoutCode(status: number, text: string): HttpError {
    return new HttpError(status, text as HttpErrorText)
  }
}
