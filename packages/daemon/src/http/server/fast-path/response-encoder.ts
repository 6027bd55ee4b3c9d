// Hot: every response on the fast path is encoded here.

import { STATUS_CODES } from 'node:http'

import { type HttpReply, replyHeaders, type ReplyOptions } from '../../reply.ts'

const MS_PER_SECOND = 1_000
/** A longer response is not kept for the next request. */
const MAX_KEPT_BYTES = 1_024

/** Encodes responses byte for byte as Node's server does. Most publishes get the same as the last, so that one is kept. */
export class ResponseEncoder {
  #lastReply: HttpReply | undefined
  #lastOptions: ReplyOptions | undefined
  #lastSecond = 0
  /** The value of the Date header for that second. */
  #date = ''
  #lastKeepsAlive = false
  #lastBytes = Buffer.alloc(0)

  /** @param keepsAlive what the request asked for. */
  encode(reply: HttpReply, options: ReplyOptions, keepsAlive: boolean): Buffer {
    const second = Math.floor(Date.now() / MS_PER_SECOND)
    const isSame =
      reply === this.#lastReply &&
      second === this.#lastSecond &&
      keepsAlive === this.#lastKeepsAlive &&
      options.isNsq === this.#lastOptions?.isNsq &&
      options.isLast === this.#lastOptions.isLast
    if (isSame) return this.#lastBytes
    if (second !== this.#lastSecond) this.#date = new Date(second * MS_PER_SECOND).toUTCString()
    this.#lastOptions = options
    this.#lastSecond = second
    this.#lastKeepsAlive = keepsAlive

    let head = `HTTP/1.1 ${reply.status} ${STATUS_CODES[reply.status] ?? 'unknown'}\r\n`
    const headers = replyHeaders(reply, options)
    for (let i = 0; i < headers.length; i += 2) head += `${headers[i]}: ${headers[i + 1]}\r\n`
    head += `Date: ${this.#date}\r\n`
    if (!options.isLast) head += keepsAlive ? 'Connection: keep-alive\r\n' : 'Connection: close\r\n'
    head += '\r\n'
    const { body } = reply
    const bytes = Buffer.allocUnsafe(head.length + Buffer.byteLength(body))
    bytes.write(head, 'latin1')
    if (typeof body === 'string') bytes.write(body, head.length)
    else bytes.set(body, head.length)
    const isKept = bytes.length <= MAX_KEPT_BYTES
    this.#lastReply = isKept ? reply : undefined
    if (isKept) this.#lastBytes = bytes
    return bytes
  }
}
