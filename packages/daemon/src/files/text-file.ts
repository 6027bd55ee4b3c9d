import { closeSync, openSync, readFileSync, readSync } from 'node:fs'

import { formatSize } from '@tsq/protocol'

/** Like {@link readTextFile}, but its error omits the path, which may be the secret itself given by mistake. */
export function readSecretFile(path: string): string {
  try {
    return readTextFile(path)
  } catch (error) {
    const { code = 'unreadable' } = error as NodeJS.ErrnoException
    throw new Error(code === 'ENOENT' ? 'no such file' : code, { cause: error })
  }
}

/**
 * Reads a file that a user wrote. Drops the byte order mark, decodes UTF-16 (which Windows PowerShell
 * writes) and converts line endings to `\n`.
 *
 * @throws if it is larger than `maxBytes`.
 */
export function readTextFile(path: string, maxBytes?: number): string {
  const bytes = maxBytes === undefined ? readFileSync(path) : readAtMost(path, maxBytes)
  const mark = bytes.toString('hex', 0, 2)
  const encoding = mark === 'fffe' ? 'utf-16le' : mark === 'feff' ? 'utf-16be' : 'utf-8'
  return new TextDecoder(encoding).decode(bytes).replace(/\r\n?/g, '\n')
}

/** It reads instead of asking for the size, because a pipe has none. */
function readAtMost(path: string, maxBytes: number): Buffer {
  const buffer = Buffer.allocUnsafe(maxBytes + 1)
  const file = openSync(path, 'r')
  try {
    for (let length = 0; length <= maxBytes;) {
      const count = readSync(file, buffer, length, buffer.length - length, null)
      if (count === 0) return buffer.subarray(0, length)
      length += count
    }
  } finally {
    closeSync(file)
  }
  throw new Error(`the file is too large: the limit is ${formatSize(maxBytes)}`)
}
