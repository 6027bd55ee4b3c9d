import { closeSync, openSync, readSync } from 'node:fs'

import type { KeyLog } from '../nsq/tls/key-log.ts'

const PIECE_BYTES = 1 << 16

/**
 * Loads the secrets in a key log file.
 *
 * @param isLive whether the file may still grow, or not exist yet
 * @throws {Error} if it cannot be read, or is complete and has no secrets
 */
export function readKeyLog(keyLog: KeyLog, path: string, isLive: boolean): void {
  let offset = 0
  const readMore = (): string => {
    const added = readFrom(path, offset, isLive)
    offset += added.length
    return added.toString('latin1')
  }
  keyLog.add(readMore())
  if (isLive) {
    keyLog.follow(readMore)
    return
  }
  keyLog.end()
  if (keyLog.size === 0) {
    throw new Error(
      `${path}: contains no TLS secrets; write a key log with --tls-keylog on nsqd or node`,
    )
  }
}

function readFrom(path: string, offset: number, mayBeMissing: boolean): Buffer {
  let file: number
  try {
    file = openSync(path, 'r')
  } catch (error) {
    const isMissing = (error as NodeJS.ErrnoException).code === 'ENOENT'
    if (isMissing && mayBeMissing) return Buffer.alloc(0)
    throw new Error(`${path}: ${isMissing ? 'no such file' : (error as Error).message}`, {
      cause: error,
    })
  }
  try {
    const pieces: Buffer[] = []
    for (let at = offset; ;) {
      const piece = Buffer.allocUnsafe(PIECE_BYTES)
      const length = readSync(file, piece, 0, piece.length, at)
      if (length === 0) return Buffer.concat(pieces)
      pieces.push(piece.subarray(0, length))
      at += length
    }
  } finally {
    closeSync(file)
  }
}
