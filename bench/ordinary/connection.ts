// A connection for loads that are far from saturation, so its own cost does not matter. It can use TLS or deflate.

import { once } from 'node:events'
import { connect } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { connect as connectTls } from 'node:tls'
import { constants, createDeflateRaw, createInflateRaw } from 'node:zlib'

import { sized } from '@tsq/testing'

import {
  BODY_AT,
  FRAME_HEADER_BYTES,
  FRAME_TYPE_ERROR,
  FRAME_TYPE_MESSAGE,
  ID_AT,
  MAGIC,
  NOP,
} from '../generators/wire.ts'

const ATTEMPTS_AT = ID_AT - 2

export type Layer = 'tls_v1' | 'deflate'

export interface Received {
  readonly id: string
  readonly attempts: number
  readonly frameBytes: number
}

export class Connection implements Disposable {
  onMessage: (message: Received) => void = () => undefined
  /** The first error frame or socket error. */
  failure: string | undefined
  readonly #socket: Readable & Writable
  #output: Writable
  #onResponse: (() => void) | undefined
  /** The beginning of the current frame, up to its body. */
  #head: Buffer = Buffer.alloc(0)
  #skipBytes = 0

  static async open(port: number, layer?: Layer): Promise<Connection> {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    const fields = { feature_negotiation: true, ...(layer && { [layer]: true }) }
    socket.write(Buffer.concat([MAGIC, Buffer.from('IDENTIFY\n'), sized(JSON.stringify(fields))]))
    const [first] = (await once(socket, 'data')) as [Buffer]
    const secure = layer === 'tls_v1' && connectTls({ socket, rejectUnauthorized: false })
    const connection = new Connection(secure || socket)
    if (layer === undefined) return connection.#listen(socket)
    const upgraded = connection.response()
    if (secure) connection.#listen(secure)
    else connection.#compress(first.subarray(4 + first.readUInt32BE(0)))
    await upgraded
    return connection
  }

  private constructor(socket: Readable & Writable) {
    this.#socket = this.#output = socket
    socket.on('error', (error) => (this.failure ??= error.message))
  }

  /** What is sent in one tick leaves together. */
  send(bytes: string | Buffer): void {
    const output = this.#output
    if (!output.writableCorked) {
      output.cork()
      process.nextTick(() => output.uncork())
    }
    output.write(bytes)
  }

  /** Resolves at the next response or error frame. */
  response(): Promise<void> {
    return new Promise((resolve) => (this.#onResponse = resolve))
  }

  [Symbol.dispose](): void {
    this.#socket.destroy()
  }

  #compress(early: Buffer): void {
    const inflate = createInflateRaw()
    inflate.write(early)
    this.#listen(this.#socket.pipe(inflate))
    this.#output = createDeflateRaw({ flush: constants.Z_SYNC_FLUSH })
    this.#output.pipe(this.#socket)
  }

  #listen(input: Readable): this {
    input.on('data', (bytes: Buffer) => this.#read(bytes))
    return this
  }

  /** Bodies are skipped, so a large one is not copied. */
  #read(bytes: Buffer): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#skipBytes > 0) {
        const skipped = Math.min(this.#skipBytes, bytes.length - at)
        at += skipped
        this.#skipBytes -= skipped
      } else {
        const more = bytes.subarray(at, at + this.#headBytes() - this.#head.length)
        at += more.length
        this.#head = Buffer.concat([this.#head, more])
        if (this.#head.length < this.#headBytes()) continue
        this.#skipBytes = 4 + this.#head.readUInt32BE(0) - this.#head.length
      }
      if (this.#skipBytes === 0) this.#endFrame()
    }
  }

  #headBytes(): number {
    const head = this.#head
    if (head.length < FRAME_HEADER_BYTES) return FRAME_HEADER_BYTES
    return head.readUInt32BE(4) === FRAME_TYPE_MESSAGE ? BODY_AT : 4 + head.readUInt32BE(0)
  }

  #endFrame(): void {
    const head = this.#head
    this.#head = Buffer.alloc(0)
    const type = head.readUInt32BE(4)
    if (type === FRAME_TYPE_MESSAGE) {
      const id = head.toString('latin1', ID_AT, BODY_AT)
      const frameBytes = 4 + head.readUInt32BE(0)
      this.onMessage({ id, attempts: head.readUInt16BE(ATTEMPTS_AT), frameBytes })
      return
    }
    const text = head.toString('latin1', FRAME_HEADER_BYTES)
    if (type === FRAME_TYPE_ERROR) this.failure ??= text
    if (text === '_heartbeat_') this.send(NOP)
    else this.#onResponse?.()
  }
}
