// Hot: `add` runs for every message that is delivered over HTTP.

import { isUtf8 } from 'node:buffer'

import {
  ATTEMPTS_OFFSET,
  extensionBytesAt,
  frameBytesAt,
  HeaderFinder,
  HEADERS_AT,
  JSON_HEADERS,
  MESSAGE_BODY_OFFSET,
  MESSAGE_ID_BYTES,
  MESSAGE_ID_OFFSET,
  readUint32,
  runTimeAt,
  TIMESTAMP_OFFSET,
} from '@tsq/protocol'

const NS_PER_MS = 1e6
/** The headers that are also fields of a message. */
const FIELDS = [
  { name: 'publish_id', finder: new HeaderFinder('##id') },
  { name: 'key', finder: new HeaderFinder('##key') },
]

/** The messages of one response, as JSON. */
export class Batch {
  /** The messages' objects, separated by commas. */
  json = ''
  readonly leases: string[] = []
  readonly #suffix: string
  readonly #isBase64: boolean
  readonly #maxOwnRunMs: number

  /**
   * @param suffix what follows each lease in its token.
   * @param isBase64 whether text bodies are encoded too.
   * @param maxOwnRunMs the ceiling of a message's own limit on run time.
   */
  constructor(suffix: string, isBase64: boolean, maxOwnRunMs: number) {
    this.#suffix = suffix
    this.#isBase64 = isBase64
    this.#maxOwnRunMs = Math.floor(maxOwnRunMs)
  }

  /**
   * Adds the message whose frame is at `at`, and returns where the next frame begins.
   *
   * @param frames in the format with headers; borrowed for the call.
   * @param digits the token of its lease.
   */
  add(frames: Buffer, at: number, digits: string, isSuspect: boolean): number {
    const end = at + frameBytesAt(frames, at)
    const idAt = at + MESSAGE_ID_OFFSET
    const id = frames.toString('latin1', idAt, idAt + MESSAGE_ID_BYTES)
    const attempts = frames.readUInt16BE(at + ATTEMPTS_OFFSET)
    const timeAt = at + TIMESTAMP_OFFSET
    const timeNs = readUint32(frames, timeAt) * 2 ** 32 + readUint32(frames, timeAt + 4)
    const kindAt = at + MESSAGE_BODY_OFFSET
    const bodyAt = kindAt + extensionBytesAt(frames, kindAt)
    const headers =
      frames[kindAt] === JSON_HEADERS
        ? headerFields(frames, kindAt + HEADERS_AT, bodyAt)
        : '"headers":{}'
    const lease = id + digits
    const comma = this.leases.length > 0 ? ',' : ''
    const suspect = isSuspect ? '"suspect":true,' : ''
    const ownMs = runTimeAt(frames, kindAt)
    const limit = ownMs > 0 ? `"run_limit_ms":${Math.min(ownMs, this.#maxOwnRunMs)},` : ''
    this.json += `${comma}{"token":"${lease}${this.#suffix}","id":"${id}","attempts":${attempts},"published_ms":${Math.floor(timeNs / NS_PER_MS)},${suspect}${limit}${headers},${this.#bodyField(frames, bodyAt, end)}}`
    this.leases.push(lease)
    return end
  }

  #bodyField(frames: Buffer, start: number, end: number): string {
    if (!this.#isBase64) {
      const text = frames.toString('utf8', start, end)
      // Decoding replaces invalid bytes with U+FFFD, so only such a text needs the check.
      if (!text.includes('\uFFFD') || isUtf8(frames.subarray(start, end)))
        return `"body":${JSON.stringify(text)}`
    }
    return `"body_base64":"${frames.toString('base64', start, end)}"`
  }
}

/** Copies the JSON verbatim, so that no number is rounded. nsqd checked it at the publish. */
function headerFields(frames: Buffer, start: number, end: number): string {
  let fields = ''
  for (const { name, finder } of FIELDS) {
    if (finder.find(frames, start, end))
      fields += `"${name}":"${frames.toString('utf8', finder.start, finder.end)}",`
  }
  return `${fields}"headers":${frames.toString('utf8', start, end)}`
}
