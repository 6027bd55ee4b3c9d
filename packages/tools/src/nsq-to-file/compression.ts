// Compresses data in self-contained pieces. Concatenated, they form a valid file for gunzip and unzstd.

import zlib from 'node:zlib'

export type Compression = 'none' | 'gzip' | 'zstd'

/** File name extensions. */
export const EXTENSIONS: Readonly<Record<Compression, string>> = {
  none: '',
  gzip: '.gz',
  zstd: '.zst',
}

type Callback = (error: Error | null, result: Buffer) => void

/** Compresses a small piece synchronously: handing it to another thread would take longer. */
export function compressNow(piece: Buffer, compression: Compression, gzipLevel: number): Buffer {
  if (compression === 'none') return piece
  if (compression === 'gzip') return zlib.gzipSync(piece, { level: gzipLevel })
  return zlib.zstdCompressSync(piece)
}

/**
 * Compresses a piece on another thread.
 *
 * @param piece must not change until the promise settles.
 * @param gzipLevel 1–9, for gzip only.
 */
export function compress(
  piece: Buffer,
  compression: Compression,
  gzipLevel: number,
): Promise<Buffer> {
  if (compression === 'none') return Promise.resolve(piece)
  return new Promise((resolve, reject) => {
    const done: Callback = (error, result) => {
      if (error === null) resolve(result)
      else reject(error)
    }
    if (compression === 'gzip') zlib.gzip(piece, { level: gzipLevel }, done)
    else zlib.zstdCompress(piece, done)
  })
}
