import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from 'node:tls'
import { constants, createDeflateRaw, createInflateRaw } from 'node:zlib'

import { crc32c } from '@node-rs/crc32'
import { SnappyDecoder, SnappyEncoder } from '@tsq/protocol'
import { Client } from '@tsq/testing'
import { compressSync, uncompressSync } from 'snappy'

const codec = {
  compress: (plain: Uint8Array): Uint8Array => compressSync(plain),
  uncompress: (block: Uint8Array): Uint8Array => Buffer.from(uncompressSync(block)),
  crc32c: (bytes: Uint8Array): number => crc32c(bytes),
}

/** A client that can use TLS, deflate and snappy. */
export class UpgradingClient extends Client {
  /** The TCP socket, also when `socket` is TLS. */
  readonly raw: Socket
  /** Bytes after the answer to IDENTIFY may be encrypted or compressed. */
  #isIdentifying = false
  #compress: ((bytes: Buffer) => void) | undefined
  #decompress: ((bytes: Buffer) => void) | undefined
  #flush: ((done: () => void) => void) | undefined
  #decompressRest: ((done: () => void) => void) | undefined

  constructor(socket: Socket) {
    super(socket)
    this.raw = socket
  }

  /** Connects, sends IDENTIFY and starts what the answer grants. */
  static async identified(
    address: string,
    fields: object,
    tls?: ConnectionOptions,
  ): Promise<{ client: UpgradingClient; response: Record<string, unknown> }> {
    const client = await UpgradingClient.open(address)
    const response = await client.identify(fields)
    if (response['tls_v1'] === true) {
      await client.startTls(tls)
      await client.expectOk()
    }
    if (response['snappy'] === true) client.startSnappy()
    if (response['deflate'] === true) client.startDeflate(6)
    if (response['snappy'] === true || response['deflate'] === true) await client.expectOk()
    return { client, response }
  }

  /** @param publish sent directly before. Its `OK`, the response and compressed bytes may then all arrive in one read. */
  async identify(fields: object, publish?: Buffer): Promise<Record<string, unknown>> {
    this.#isIdentifying = true
    this.socket.cork()
    if (publish !== undefined) this.send(publish)
    this.command('IDENTIFY', JSON.stringify({ feature_negotiation: true, ...fields }))
    this.socket.uncork()
    if (publish !== undefined) {
      await this.expectOk()
      this.readFrames(Buffer.alloc(0), 1)
    }
    const { text } = await this.next()
    this.#isIdentifying = false
    if (!text.startsWith('{')) throw new Error(text)
    const response = JSON.parse(text) as Record<string, unknown>
    const isUpgraded = ['tls_v1', 'deflate', 'snappy'].some((name) => response[name] === true)
    if (!isUpgraded) this.readFrames(Buffer.alloc(0))
    return response
  }

  async startTls(options: ConnectionOptions = {}): Promise<TLSSocket> {
    this.raw.removeAllListeners('data')
    const tls = connectTls({ rejectUnauthorized: false, ...options, socket: this.raw })
    this.socket = tls
    this.watch(tls)
    await once(tls, 'secureConnect')
    return tls
  }

  startSnappy(): void {
    const encoder = new SnappyEncoder(codec)
    const decoder = new SnappyDecoder(codec)
    this.#compress = (bytes) => {
      for (const chunk of encoder.encode(bytes)) this.socket.write(chunk)
    }
    this.#decompress = (bytes) =>
      decoder.decode(bytes, (plain) => {
        this.readFrames(Buffer.from(plain))
        return true
      })
    this.#decompressUnread()
  }

  startDeflate(level: number): void {
    const flush = constants.Z_SYNC_FLUSH
    const deflate = createDeflateRaw({ level, flush })
    const inflate = createInflateRaw({ flush, finishFlush: flush })
    deflate.on('data', (bytes: Buffer) => this.socket.write(bytes))
    inflate.on('data', (bytes: Buffer) => this.readFrames(bytes))
    this.#compress = (bytes) => void deflate.write(bytes)
    this.#decompress = (bytes) => void inflate.write(bytes)
    this.#flush = (done) => deflate.flush(flush, done)
    this.#decompressRest = (done) => {
      this.#decompressRest = () => undefined
      inflate.once('close', done).end()
    }
    this.#decompressUnread()
  }

  async expectOk(): Promise<void> {
    const { text } = await this.next()
    if (text !== 'OK') throw new Error(`expected OK, got ${text}`)
  }

  protected override receivedEnd(): void {
    const end = (): void => super.receivedEnd()
    if (this.#decompressRest === undefined) end()
    else this.#decompressRest(end)
  }

  /** Resolves when the socket has everything that was sent: compressing takes time. */
  flushed(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#flush === undefined) resolve()
      else this.#flush(resolve)
    })
  }

  override close(): void {
    super.close()
    this.raw.destroy()
  }

  protected override write(bytes: Buffer): void {
    if (this.#compress === undefined) super.write(bytes)
    else this.#compress(bytes)
  }

  protected override received(bytes: Buffer): void {
    if (this.#decompress !== undefined) this.#decompress(bytes)
    else this.readFrames(bytes, this.#isIdentifying ? 1 : Infinity)
  }

  /** Bytes after the answer to IDENTIFY are compressed already. */
  #decompressUnread(): void {
    const unread = this.takeUnread()
    if (unread.length > 0) this.#decompress?.(unread)
  }
}
