import { closeSync, openSync, readSync } from 'node:fs'

import { formatSize } from '@tsq/protocol'

import { decodeLines, TextError } from '../text.ts'

/** Far above any configuration, and small enough to be parsed in a heap of 512 MB. */
export const MAX_TEXT_FILE_BYTES = 16 * 1024 * 1024
const PIECE_BYTES = 64 * 1024

/** Like {@link readTextFile}, but its error omits the path, which may be the secret itself given by mistake. */
export function readSecretFile(path: string): string {
  try {
    return readTextFile(path)
  } catch (error) {
    const { code = 'unreadable' } = error as NodeJS.ErrnoException
    if (error instanceof TextError || error instanceof RangeError) throw error
    throw new Error(code === 'ENOENT' ? 'no such file' : code, { cause: error })
  }
}

/**
 * Reads a file that a user wrote, with {@link decodeLines}. The caller adds the path to the error.
 *
 * @throws {TextError}
 * @throws {RangeError} if it is larger than {@link MAX_TEXT_FILE_BYTES}.
 */
export function readTextFile(path: string): string {
  return decodeLines(readLimited(path), 'the file')
}

/** For a caller whose own errors do not name the file. */
export function readNamedTextFile(path: string): string {
  return decodeLines(readLimited(path, path), path)
}

/** It reads instead of asking for the size, because a pipe has none. */
function readLimited(path: string, subject = 'the file'): Buffer {
  const pieces: Buffer[] = []
  const buffer = Buffer.allocUnsafe(PIECE_BYTES)
  const file = openSync(path, 'r')
  try {
    for (let length = 0; length <= MAX_TEXT_FILE_BYTES;) {
      const count = readSync(file, buffer)
      if (count === 0) return Buffer.concat(pieces)
      pieces.push(Buffer.from(buffer.subarray(0, count)))
      length += count
    }
  } finally {
    closeSync(file)
  }
  throw new RangeError(`${subject} is too large: the limit is ${formatSize(MAX_TEXT_FILE_BYTES)}`)
}
