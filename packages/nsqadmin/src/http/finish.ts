// Post-processes every response: compression and security headers.

import { promisify } from 'node:util'
import { deflateRaw, gzip } from 'node:zlib'

import type { HttpReply, HttpRequest } from '@tsq/daemon'

const gzipLater = promisify(gzip)
const deflateLater = promisify(deflateRaw)
const MIN_COMPRESSED_BYTES = 512

const SECURITY_HEADERS = {
  'X-Content-Type-Options': 'nosniff',
  'X-Frame-Options': 'DENY',
  'Referrer-Policy': 'same-origin',
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
}
/** For responses other than pages: nothing in them may run or load. */
const NO_CONTENT_POLICY = "default-src 'none'; frame-ancestors 'none'"
const STRICT_TRANSPORT = 'max-age=31536000'

/** @param isTls whether this listener speaks HTTPS. */
export async function finishReply(
  request: HttpRequest,
  reply: HttpReply,
  isTls: boolean,
): Promise<HttpReply> {
  const secured = reply.with({
    ...SECURITY_HEADERS,
    ...(reply.headers['Content-Security-Policy'] === undefined
      ? { 'Content-Security-Policy': NO_CONTENT_POLICY }
      : {}),
    ...(reply.headers['Cache-Control'] === undefined ? { 'Cache-Control': 'no-store' } : {}),
    ...(isTls ? { 'Strict-Transport-Security': STRICT_TRANSPORT } : {}),
  })
  return compress(request, reply, secured)
}

/** Cache of compressed responses. Concurrent requests share one compression. */
const compressedOf = {
  gzip: new WeakMap<HttpReply, Promise<Buffer>>(),
  deflate: new WeakMap<HttpReply, Promise<Buffer>>(),
}

/** @param original the body as the cache key: the same object is compressed only once. */
async function compress(
  { headers }: HttpRequest,
  original: HttpReply,
  reply: HttpReply,
): Promise<HttpReply> {
  const { body, contentType = '' } = reply
  const isWorthIt = Buffer.byteLength(body) >= MIN_COMPRESSED_BYTES
  if (!isWorthIt || !/^text\/|json|javascript|svg/.test(contentType)) return reply
  const encoding = encodingFor(headers['accept-encoding'])
  const varying = { Vary: 'Accept-Encoding' }
  if (encoding === undefined) return reply.with(varying)
  const known = compressedOf[encoding]
  const compressed = known.getOrInsertComputed(original, () =>
    encoding === 'gzip' ? gzipLater(body) : deflateLater(body),
  )
  return reply.with({ ...varying, 'Content-Encoding': encoding }, await compressed)
}

/** The first encoding in the header that we support. */
function encodingFor(accepted: string | string[] | undefined): 'gzip' | 'deflate' | undefined {
  for (const part of String(accepted ?? '').split(',')) {
    const [name = '', ...params] = part.split(';').map((one) => one.trim())
    const isRefused = params.some((param) => /^q=0(\.0*)?$/i.test(param))
    if (!isRefused && (name === 'gzip' || name === 'deflate')) return name
  }
  return undefined
}
