import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls, type ConnectionOptions } from 'node:tls'
import { setTimeout as sleep } from 'node:timers/promises'
import { DeflateLayer, type Layer, type LayerEvents, SnappyLayer } from './layers.ts'

const FRAME_HEADER_BYTES = 8
const TYPE_BYTES = 4
const ATTEMPTS_OFFSET = 8
const ID_OFFSET = 10
const BODY_OFFSET = 26
const RESPONSE_TYPE = 0
/** How long anything may take that must happen. Reaching it is a failure. */
export const GIVE_UP_MS = 20_000
const POLL_MS = 2

/** A frame as it came. */
export interface Frame {
  readonly type: number
  readonly data: Buffer
}

export interface Delivery {
  readonly id: string
  readonly attempts: number
  readonly body: string
}

/** How a client performs the upgrades that IDENTIFY grants. */
export interface UpgradeOptions {
  readonly tls: ConnectionOptions
  /** Sent instead of a TLS handshake. */
  readonly insteadOfTls: Buffer | undefined
  /** The piece size for writing compressed bytes. */
  readonly pieceBytes: number
}

/** Reads the message in a frame of type 2. */
export function readDelivery(data: Buffer): Delivery {
  return {
    id: data.toString('latin1', ID_OFFSET, BODY_OFFSET),
    attempts: data.readUInt16BE(ATTEMPTS_OFFSET),
    body: data.toString('latin1', BODY_OFFSET),
  }
}

/**
 * A bare connection to an nsqd: it sends what it is given and splits what arrives into frames. TLS and compression are
 * added when IDENTIFY grants them.
 */
export class Connection {
  /** Whether nsqd still sends. */
  state: 'open' | 'ended' | 'reset' = 'open'
  readonly localPort: number
  readonly #raw: Socket
  /** The outermost: TLS where that is spoken. */
  #socket: Socket
  #layer: Layer | undefined
  #isStopped = false
  #hasBrokenCompression = false
  #pieceBytes = Infinity
  #frames: Frame[] = []
  /** Bytes that are not read as frames yet. They may belong to the next layer. */
  #unread: Buffer = Buffer.alloc(0)
  /** How many frames to read. Bytes after them may belong to a layer that is not in place yet. */
  #limit = Infinity
  readonly #onData = (bytes: Buffer): void => {
    if (this.#layer === undefined) this.#read(bytes)
    else this.#layer.restore(bytes)
  }

  private constructor(socket: Socket) {
    this.#raw = socket
    this.#socket = socket
    this.localPort = socket.localPort ?? 0
    this.#watch(socket)
  }

  static async open(address: string): Promise<Connection> {
    const [host = '', port] = address.split(':')
    const socket = connect({ host, port: Number(port), noDelay: true, allowHalfOpen: true })
    await once(socket, 'connect')
    return new Connection(socket)
  }

  /** The frames since the last call. */
  takeFrames(): Frame[] {
    const frames = this.#frames
    this.#frames = []
    return frames
  }

  async send(bytes: Buffer): Promise<void> {
    if (this.#layer === undefined) this.sendRaw(bytes)
    else await this.#layer.compress(bytes)
  }

  /** Bypasses compression, if there is any. */
  sendRaw(bytes: Buffer): void {
    if (this.#socket.writable) this.#socket.write(bytes)
  }

  /**
   * Sends bytes that nsqd cannot decompress. It then closes without a response, while the script half-closes. Under TLS a
   * half-close is a write, which gets a reset if nsqd has closed first. So from here on a reset counts as a close.
   */
  sendGarbage(bytes: Buffer): void {
    this.#hasBrokenCompression = this.#layer !== undefined
    this.sendRaw(bytes)
  }

  /** Sends IDENTIFY and starts the granted upgrades, as far as nsqd allows. */
  async identify(bytes: Buffer, options: UpgradeOptions): Promise<void> {
    const before = this.#frames.length
    this.#limit = before + 1
    await this.send(bytes)
    await this.#readUpTo(this.#limit)
    const granted = readGrants(this.#frames[before])
    if (granted.tls && options.insteadOfTls !== undefined) this.sendRaw(options.insteadOfTls)
    else if (granted.tls) await this.#startTls(options.tls)
    if (granted.tls) await this.#readUpTo(before + 2)
    if (granted.compression !== undefined && options.insteadOfTls === undefined) {
      this.#pieceBytes = options.pieceBytes
      this.#compress(granted.compression, granted.level)
      await this.#readUpTo(before + (granted.tls ? 3 : 2))
    }
    this.#limit = Infinity
    this.#read(Buffer.alloc(0))
  }

  shut(): void {
    if (this.#socket.writable) this.#socket.end()
  }

  close(): void {
    this.#socket.destroy()
    this.#raw.destroy()
    this.#layer?.close()
  }

  #watch(socket: Socket): void {
    socket.on('data', this.#onData)
    socket.on('end', () => this.#stopped('ended'))
    socket.on('error', () => this.#stopped(this.#hasBrokenCompression ? 'ended' : 'reset'))
    socket.on('close', () => this.#stopped('ended'))
  }

  async #startTls(options: ConnectionOptions): Promise<void> {
    this.#raw.removeAllListeners('data')
    this.#raw.removeAllListeners('end')
    const secure = connectTls({ rejectUnauthorized: false, ...options, socket: this.#raw })
    this.#socket = secure
    this.#watch(secure)
    await new Promise((resolve) => {
      secure.once('secureConnect', resolve).once('close', resolve)
      setTimeout(resolve, GIVE_UP_MS).unref()
    })
  }

  #compress(name: 'deflate' | 'snappy', level: number): void {
    const events: LayerEvents = {
      onCompressed: (bytes) => {
        for (let at = 0; at < bytes.length; at += this.#pieceBytes) {
          this.sendRaw(bytes.subarray(at, at + this.#pieceBytes))
        }
      },
      onRestored: (bytes) => this.#read(bytes),
      onBroken: () => {
        this.#stopped('reset')
        if (this.state === 'open') this.state = 'reset'
      },
    }
    const layer = name === 'deflate' ? new DeflateLayer(level, events) : new SnappyLayer(events)
    const held = this.#unread
    this.#unread = Buffer.alloc(0)
    this.#layer = layer
    if (held.length > 0) layer.restore(held)
  }

  /** Waits for the given number of frames, and reads no further. */
  async #readUpTo(count: number): Promise<void> {
    this.#limit = count
    this.#read(Buffer.alloc(0))
    const giveUpMs = performance.now() + GIVE_UP_MS
    while (this.state === 'open' && this.#frames.length < count && performance.now() < giveUpMs) {
      await sleep(POLL_MS)
    }
  }

  #stopped(how: 'ended' | 'reset'): void {
    if (this.#isStopped) return
    this.#isStopped = true
    this.#socket.destroy()
    this.#raw.destroy()
    // The last frames may still be in the layer.
    if (this.#layer === undefined) this.state = how
    else this.#layer.afterRestoring(() => (this.state = how))
  }

  #read(bytes: Buffer): void {
    let unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes])
    while (unread.length >= FRAME_HEADER_BYTES && this.#frames.length < this.#limit) {
      const end = TYPE_BYTES + unread.readInt32BE(0)
      if (end < FRAME_HEADER_BYTES) {
        this.#stopped('reset')
        return
      }
      if (unread.length < end) break
      const data = Buffer.from(unread.subarray(FRAME_HEADER_BYTES, end))
      this.#frames.push({ type: unread.readInt32BE(TYPE_BYTES), data })
      unread = unread.subarray(end)
    }
    this.#unread = unread
  }
}

interface Grants {
  readonly tls: boolean
  readonly compression: 'deflate' | 'snappy' | undefined
  readonly level: number
}

function readGrants(frame: Frame | undefined): Grants {
  const text = frame?.type === RESPONSE_TYPE ? frame.data.toString() : ''
  if (!text.startsWith('{')) return { tls: false, compression: undefined, level: 0 }
  const response = JSON.parse(text) as Readonly<Record<string, unknown>>
  let compression: Grants['compression']
  if (response['snappy'] === true) compression = 'snappy'
  else if (response['deflate'] === true) compression = 'deflate'
  return { tls: response['tls_v1'] === true, compression, level: Number(response['deflate_level']) }
}
