import { decodeMessage, FRAME_TYPE_ERROR, FRAME_TYPE_MESSAGE, readFrame } from '@tsq/protocol'
import { Pipe, PlainTransport, type ProcessClock } from '@tsq/testing/simulation'

import type { Transport, TransportEvents } from '../../../src/session/transport.ts'

/** The process that accepts a connection. */
interface Server {
  readonly clock: ProcessClock
  readonly connections: Set<Transport>
}

export interface ConnectionEvents {
  onOk?(): void
  /** Takes every response frame, in place of `onOk`. */
  onResponse?(data: Buffer): void
  onMessage?(id: string, body: string, attempts: number): void
  onError?(text: string): void
  /** After an error frame, or when either side has closed. */
  onClosed(): void
}

/** The server's end of a connection, with a client's view of it. Frames reach the client at once. */
export class Connection extends PlainTransport<TransportEvents> implements Transport {
  readonly #node: Server
  readonly #client: ConnectionEvents
  readonly #commands: Pipe
  isClosed = false

  constructor(node: Server, client: ConnectionEvents) {
    super('127.0.0.1', 1)
    this.#commands = new Pipe(node.clock, () => 1)
    this.#node = node
    this.#client = client
  }

  send(line: string, body?: string | Buffer): void {
    const size = Buffer.alloc(body === undefined ? 0 : 4)
    if (body !== undefined) size.writeUInt32BE(body.length)
    const bytes = Buffer.concat([Buffer.from(line), size, Buffer.from(body ?? '')])
    this.#commands.send(() => {
      if (!this.isClosed) this.events!.onBytes(bytes)
    })
  }

  write(pieces: readonly Uint8Array[], written: () => void): void {
    const bytes = Buffer.concat(pieces)
    for (let at = 0; at < bytes.length && !this.isClosed;) {
      const frame = { type: 0, start: 0, end: 0 }
      readFrame(bytes, at, bytes.length, bytes.length, frame)
      const { type } = frame
      const data = bytes.subarray(frame.start, (at = frame.end))
      if (type === FRAME_TYPE_MESSAGE) {
        const { id, body, attempts } = decodeMessage(data)
        this.#client.onMessage?.(id, body.toString(), attempts)
      } else if (type === FRAME_TYPE_ERROR) {
        this.#client.onError?.(data.toString())
        if (!/^E_((FIN|REQ|TOUCH)_FAILED|LEASE_|ID_TAKEN)/.test(data.toString())) this.destroy()
      } else if (this.#client.onResponse !== undefined) this.#client.onResponse(data)
      else if (data.toString() === 'OK') this.#client.onOk?.()
      else this.send('NOP\n')
    }
    this.#node.clock.soon(written)
  }

  pause(): void {}
  resume(): void {}
  discardInput(): void {}

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#node.connections.delete(this)
    this.#node.clock.soon(() => this.events!.onClosed())
    this.#client.onClosed()
  }
}
