// Bodies as the application sees them.

import { isUtf8 } from 'node:buffer'
import * as zlib from 'node:zlib'

import { type Header, headerOf } from './exchange.ts'

/** A small compressed body can expand a millionfold. */
const MAX_DECODED_BYTES = 64 << 20
const LIMIT = { maxOutputLength: MAX_DECODED_BYTES }

type Decode = (body: Buffer, options: typeof LIMIT) => Buffer

const DECODERS: ReadonlyMap<string, Decode> = new Map<string, Decode>([
  ['identity', (body) => body],
  ['gzip', zlib.gunzipSync],
  ['x-gzip', zlib.gunzipSync],
  // Some servers omit the zlib header, whose first byte ends in 8.
  [
    'deflate',
    (body) => ((body[0]! & 15) === 8 ? zlib.inflateSync : zlib.inflateRawSync)(body, LIMIT),
  ],
  ['br', zlib.brotliDecompressSync],
  ['zstd', zlib.zstdDecompressSync],
])

/** Undoes the Content-Encoding. Returns undefined if that is unknown, or the body is damaged, cut or too large. */
export function decodedBody(message: {
  readonly headers: readonly Header[]
  readonly body: Buffer
}): Buffer | undefined {
  const codings = headerOf(message.headers, 'content-encoding')
  let { body } = message
  if (!codings || body.length === 0) return body
  for (const coding of codings.split(',').toReversed()) {
    const decode = DECODERS.get(coding.trim().toLowerCase())
    if (decode === undefined) return undefined
    try {
      body = decode(body, LIMIT)
    } catch {
      return undefined
    }
  }
  return body
}

/** Returns undefined unless the bytes are UTF-8. */
export function textOf(bytes: Buffer): string | undefined {
  return isUtf8(bytes) ? bytes.toString() : undefined
}
