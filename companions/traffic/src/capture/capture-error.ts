/** The input is not a supported capture, or is damaged. The message says what was found and where. */
export class CaptureError extends Error {
  override readonly name = 'CaptureError'
}
