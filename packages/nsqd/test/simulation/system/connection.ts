import { decodeMessage, FRAME_TYPE_ERROR, FRAME_TYPE_MESSAGE, readFrame } from '@tsq/protocol'
import { PlainTransport } from '@tsq/testing/simulation'

import type { Transport, TransportEvents } from '../../../src/session/transport.ts'
import type { Command, ConnectionModel } from '../model/connection-model.ts'
import type { Model } from '../model/model.ts'
import type { Process } from './process.ts'

const HEARTBEAT = '_heartbeat_'
const MAX_FRAME_BYTES = 1024 * 1024

/** What a client sees of a connection. */
export interface Receiver {
  onMessage(id: string, attempts: number): void
  onHeartbeat(): void
  onClosed(): void
}

interface Unread {
  readonly pieces: readonly Uint8Array[]
  /** Their contents at the time of the write. */
  readonly copy: Buffer
  readonly written: () => void
}

type Incoming = { readonly id: string; readonly attempts: number } | 'heartbeat' | 'end'

/**
 * A simulated connection between a session and a client. Data in both directions is queued until {@link transfer}. The model
 * observes it at nsqd's end, where the order is defined.
 */
export class Connection extends PlainTransport<TransportEvents> implements Transport {
  readonly connectionModel: ConnectionModel
  /** The network blocks its traffic. */
  isBlocked = false
  /** The client reads nothing. */
  isNotReading = false
  readonly #process: Process
  readonly #model: Model
  readonly #receiver: Receiver
  #commands: Command[] = []
  #incoming: Incoming[] = []
  #unread: Unread[] = []
  /** The progress of the client's half-close. */
  #end: 'open' | 'in transit' | 'arrived' = 'open'
  #isPaused = false
  #isIgnored = false
  #isClosed = false

  constructor(
    process: Process,
    model: Model,
    connectionModel: ConnectionModel,
    receiver: Receiver,
  ) {
    super('10.0.0.1', 1_024 + connectionModel.client)
    this.#process = process
    this.#model = model
    this.connectionModel = connectionModel
    this.#receiver = receiver
  }

  // ---- The client's end -----------------------------------------------------------------------------------------

  get isClosed(): boolean {
    return this.#isClosed
  }

  send(...commands: readonly Command[]): void {
    if (this.#end === 'open') this.#commands.push(...commands)
  }

  /** The client disappears and nsqd sees a reset. Data in transit is lost. */
  reset(): void {
    this.#commands = []
    this.#close()
  }

  /** The client half-closes, and keeps reading. */
  halfClose(): void {
    if (this.#end === 'open') this.#end = 'in transit'
  }

  /** The client reads again. */
  resumeReading(): void {
    this.isNotReading = false
    for (const { pieces, copy, written } of this.#unread.splice(0)) {
      if (!copy.equals(Buffer.concat(pieces))) {
        this.#model.violate('buffers do not change until they are written', 'they did')
      }
      written()
    }
  }

  // ---- The network ----------------------------------------------------------------------------------------------

  /** Delivers the data in transit. Returns whether there was any. */
  transfer(): boolean {
    if (this.isBlocked || !this.#process.isRunning) return false
    return this.#transferCommands() || this.#transferIncoming()
  }

  #transferCommands(): boolean {
    if (this.#isPaused || this.#isClosed) return false
    if (this.#commands.length === 0) return this.#transferEnd()
    const commands = this.#commands.splice(0)
    if (this.#isIgnored) return true
    for (const command of commands) this.#model.read(this.connectionModel, command)
    const bytes = Buffer.concat(commands.map((command) => command.bytes))
    // Sometimes in two pieces, which may cut a command.
    const cut = commands.length % 3 === 0 ? Math.floor(bytes.length / 2) : bytes.length
    this.events!.onBytes(bytes.subarray(0, cut))
    if (cut < bytes.length && !this.#isClosed) this.events!.onBytes(bytes.subarray(cut))
    return true
  }

  #transferEnd(): boolean {
    if (this.#end !== 'in transit') return false
    this.#end = 'arrived'
    this.connectionModel.end()
    this.events!.onEnd()
    return true
  }

  #transferIncoming(): boolean {
    if (this.#incoming.length === 0 || this.isNotReading) return false
    for (const incoming of this.#incoming.splice(0)) {
      if (incoming === 'heartbeat') this.#receiver.onHeartbeat()
      else if (incoming === 'end') this.reset()
      else this.#receiver.onMessage(incoming.id, incoming.attempts)
    }
    return true
  }

  // ---- nsqd's end -----------------------------------------------------------------------------------------------

  override get pendingBytes(): number {
    return this.#unread.reduce((sum, { copy }) => sum + copy.length, 0)
  }

  write(pieces: readonly Uint8Array[], written: () => void): void {
    if (this.#process.isDead) return
    const copy = Buffer.concat(pieces)
    this.#observe(copy)
    if (this.isNotReading && !this.#isClosed) this.#unread.push({ pieces, copy, written })
    else this.#process.clock.soon(written)
  }

  #observe(bytes: Buffer): void {
    const view = { type: 0, start: 0, end: 0 }
    const { connectionModel } = this
    for (let at = 0; readFrame(bytes, at, bytes.length, MAX_FRAME_BYTES, view); at = view.end) {
      const data = bytes.subarray(view.start, view.end)
      if (view.type === FRAME_TYPE_MESSAGE) {
        const message = decodeMessage(data)
        this.#model.delivered(connectionModel, message)
        this.#incoming.push(message)
      } else if (view.type === FRAME_TYPE_ERROR) {
        const topic = connectionModel.unanswered[0]?.messages[0]?.topic
        if (topic !== undefined && data.includes('PUB_FAILED'))
          this.#process.refusedTopics.add(topic)
        this.#model.refused(connectionModel, data.toString('latin1'))
      } else if (data.toString('latin1') === HEARTBEAT) {
        this.#incoming.push('heartbeat')
      } else {
        this.#model.answered(connectionModel)
      }
    }
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
  }

  discardInput(): void {
    this.#isIgnored = true
    if (!this.#process.isDead) this.connectionModel.end(true)
  }

  end(): void {
    this.#incoming.push('end')
  }

  destroy(): void {
    if (!this.#process.isDead) this.#close()
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.connectionModel.end()
    // As a socket does, in a later turn.
    this.#process.clock.soon(() => {
      this.events!.onClosed()
      for (const { written } of this.#unread.splice(0)) written()
    })
    this.#receiver.onClosed()
  }
}
