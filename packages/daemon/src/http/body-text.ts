import { decodeText, TextError } from '../text.ts'
import { HttpError, type HttpErrorText } from './http-error.ts'

/**
 * Decodes a request body that is JSON or a form. Call it outside the `try` that catches syntax errors.
 *
 * @param code the route's error for a body that it cannot read.
 * @throws {HttpError} 400
 */
export function bodyText(body: Buffer, code: HttpErrorText = 'INVALID_BODY'): string {
  try {
    return decodeText(body, 'the request body')
  } catch (error) {
    if (!(error instanceof TextError)) throw error
    throw new HttpError(400, code, {}, error.message)
  }
}
