// The one way from a user's bytes to text. scripts/decoding.test.ts keeps it so.

import { isUtf8 } from 'node:buffer'

/** Input that is not text. The message names the input, and never quotes it. */
export class TextError extends Error {
  override readonly name = 'TextError'
  readonly code = 'ERR_NOT_TEXT'

  /** @param subject the input, such as `the request body` or `line 7`. */
  constructor(subject: string) {
    super(`${subject} is not UTF-8 text; save it as UTF-8`)
  }
}

/** Whether the bytes begin with a byte order mark of UTF-16, as the files of Windows PowerShell do. */
export function isMarkedUtf16(bytes: Uint8Array): boolean {
  return (bytes[0] === 0xff && bytes[1] === 0xfe) || (bytes[0] === 0xfe && bytes[1] === 0xff)
}

/**
 * Decodes UTF-8, or the UTF-16 that a byte order mark announces, and drops the mark. No encoding is
 * guessed, and no byte is replaced.
 *
 * @param subject names the input in the error.
 * @throws {TextError}
 */
export function decodeText(bytes: Buffer, subject: string): string {
  if (isUtf8(bytes)) {
    const isMarked = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf
    return isMarked ? bytes.toString('utf8', 3) : bytes.toString()
  }
  if (!isMarkedUtf16(bytes)) throw new TextError(subject)
  try {
    return new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-16be', { fatal: true }).decode(
      bytes,
    )
  } catch {
    throw new TextError(subject)
  }
}

/**
 * Like {@link decodeText}, for what people save in an editor. Converts line endings to `\n`.
 *
 * @throws {TextError} also for a NUL, which is how UTF-32 and unmarked UTF-16 pass for valid text.
 */
export function decodeLines(bytes: Buffer, subject: string): string {
  if (!isMarkedUtf16(bytes) && !isUtf8(bytes))
    throw new TextError(`line ${firstInvalidLine(bytes)} of ${subject}`)
  const text = decodeText(bytes, subject)
  if (text.includes('\0')) throw new TextError(subject)
  return text.replace(/\r\n?/g, '\n')
}

/** A lenient decoder changes the first invalid bytes, and none before them. */
function firstInvalidLine(bytes: Buffer): number {
  const repaired = Buffer.from(bytes.toString())
  let line = 1
  for (let at = 0; at < bytes.length && bytes[at] === repaired[at]; at++) {
    if (bytes[at] === 0x0a) line += 1
  }
  return line
}
