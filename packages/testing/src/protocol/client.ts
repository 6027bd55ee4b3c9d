import { once } from 'node:events'
import { connect, type Socket } from 'node:net'

import {
  decodeMessage,
  FRAME_TYPE_ERROR,
  FRAME_TYPE_MESSAGE,
  MAGIC_V2,
  readFrame,
  RESPONSE_HEARTBEAT,
} from '@tsq/protocol'

import { bytesOf, sized } from './bytes.ts'

const WAIT_MS = 10_000
const MAX_FRAME_BYTES = 64 * 1024 * 1024

/** A decoded frame. */
export interface Frame {
  readonly type: 'response' | 'error' | 'message'
  /** A message's body, or the whole text of a response or error. Latin-1, which keeps every byte. */
  readonly text: string
  /** This field and those below are only set for messages. */
  readonly id: string
  readonly attempts: number
  readonly timestampNs: bigint
}

/** A raw connection to an nsqd: it sends what it is given and collects the frames that arrive. Every wait has a timeout. */
export class Client implements Disposable {
  /** Frames that have not been taken yet. */
  readonly frames: Frame[] = []
  isEnded = false
  /** If set, receives messages instead of `frames`. */
  onMessage: ((message: Frame) => void) | undefined
  socket: Socket
  #unread: Buffer = Buffer.alloc(0)
  #onChange: (() => void) | undefined

  constructor(socket: Socket) {
    this.socket = socket
    this.watch(socket)
  }

  static async open<T extends Client>(
    this: new (socket: Socket) => T,
    address: string,
    magic: string | Buffer = MAGIC_V2,
  ): Promise<T> {
    const at = address.lastIndexOf(':')
    const target = address.startsWith('/')
      ? { path: address }
      : { host: address.slice(0, at), port: Number(address.slice(at + 1)) }
    const socket = connect({ ...target, noDelay: true, allowHalfOpen: true })
    await once(socket, 'connect')
    const client = new this(socket)
    if (magic.length > 0) client.send(magic)
    return client
  }

  /** The messages that have not been taken yet. */
  get messages(): Frame[] {
    return this.frames.filter(({ type }) => type === 'message')
  }

  /** Text is sent as Latin-1. */
  send(...parts: readonly (string | Uint8Array)[]): void {
    this.write(Buffer.concat(parts.map(bytesOf)))
  }

  /** Sends a command line, and the body with its size if there is one. */
  command(line: string, body?: string | Uint8Array): void {
    this.send(`${line}\n`, ...(body === undefined ? [] : [sized(body)]))
  }

  /** Sends a command and waits for the response. */
  request(line: string, body?: string | Uint8Array): Promise<string> {
    this.command(line, body)
    return this.response()
  }

  publish(topic: string, body: string | Uint8Array): Promise<string> {
    return this.request(`PUB ${topic}`, body)
  }

  async subscribe(topic: string, channel: string, readyCount: number): Promise<void> {
    const response = await this.request(`SUB ${topic} ${channel}`)
    if (response !== 'OK') throw new Error(response)
    this.command(`RDY ${readyCount}`)
  }

  finish(message: Frame): void {
    this.command(`FIN ${message.id}`)
  }

  /** Half-closes the connection. The client still reads. */
  shut(): void {
    this.socket.end()
  }

  close(): void {
    this.socket.destroy()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** Takes the next frame, skipping heartbeats. */
  next(): Promise<Frame> {
    return this.#take(() => true)
  }

  /** Takes the text of the next response or error, skipping heartbeats. */
  async response(): Promise<string> {
    return (await this.#take(({ type }) => type !== 'message')).text
  }

  /** Takes the next `count` messages. */
  async take(count: number): Promise<Frame[]> {
    const taken: Frame[] = []
    while (taken.length < count) taken.push(await this.#take(({ type }) => type === 'message'))
    return taken
  }

  /** Waits for `condition`, which is checked whenever something arrives. */
  async until(condition: () => boolean, waitMs = WAIT_MS): Promise<void> {
    const giveUpMs = performance.now() + waitMs
    while (!condition()) {
      const left = giveUpMs - performance.now()
      if (left <= 0) throw new Error(`nothing came within ${waitMs} ms`)
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, left)
        this.#onChange = () => {
          clearTimeout(timer)
          resolve()
        }
      })
    }
  }

  async ended(waitMs = WAIT_MS): Promise<void> {
    await this.until(() => this.isEnded, waitMs)
  }

  protected watch(socket: Socket): void {
    socket.on('data', (bytes: Buffer) => this.received(bytes))
    for (const event of ['end', 'close', 'error']) socket.on(event, () => this.receivedEnd())
  }

  protected write(bytes: Buffer): void {
    if (this.socket.writable) this.socket.write(bytes)
  }

  /** Called with what the socket has read. */
  protected received(bytes: Buffer): void {
    this.readFrames(bytes)
  }

  /** @param maxFrames how many frames to read; the bytes after them are kept. */
  protected readFrames(bytes: Buffer, maxFrames = Infinity): void {
    const unread = this.#unread.length === 0 ? bytes : Buffer.concat([this.#unread, bytes])
    const view = { type: 0, start: 0, end: 0 }
    let at = 0
    for (let i = 0; i < maxFrames; i++) {
      if (!readFrame(unread, at, unread.length, MAX_FRAME_BYTES, view)) break
      const frame = frameOf(view.type, unread.subarray(view.start, view.end))
      if (frame.type === 'message' && this.onMessage !== undefined) this.onMessage(frame)
      else this.frames.push(frame)
      at = view.end
    }
    this.#unread = Buffer.from(unread.subarray(at))
    this.#onChange?.()
  }

  protected takeUnread(): Buffer {
    const unread = this.#unread
    this.#unread = Buffer.alloc(0)
    return unread
  }

  async #take(isWanted: (frame: Frame) => boolean): Promise<Frame> {
    const find = (): number =>
      this.frames.findIndex((frame) => isWanted(frame) && !isHeartbeat(frame))
    await this.until(() => this.isEnded || find() !== -1)
    const at = find()
    if (at === -1) throw new Error('nsqd closed the connection')
    return this.frames.splice(at, 1)[0]!
  }

  /** Called when the socket has ended. */
  protected receivedEnd(): void {
    this.isEnded = true
    this.socket.destroy()
    this.#onChange?.()
  }
}

function frameOf(type: number, data: Buffer): Frame {
  if (type === FRAME_TYPE_MESSAGE) {
    const { body, ...fields } = decodeMessage(data)
    return { type: 'message', text: Buffer.from(body).toString('latin1'), ...fields }
  }
  return {
    type: type === FRAME_TYPE_ERROR ? 'error' : 'response',
    text: data.toString('latin1'),
    id: '',
    attempts: 0,
    timestampNs: 0n,
  }
}

export function isHeartbeat({ type, text }: Frame): boolean {
  return type === 'response' && text === RESPONSE_HEARTBEAT
}
