import { decodeMessage, FRAME_TYPE_ERROR, FRAME_TYPE_MESSAGE, readFrame } from '@tsq/protocol'

import type { Transport, TransportEvents } from '../../../src/session/transport.ts'
import type { Command, Conversation } from '../truth/conversation.ts'
import type { Truth } from '../truth/truth.ts'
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

type News = { readonly id: string; readonly attempts: number } | 'heartbeat' | 'end'

/**
 * A simulated connection between a session and a client. Data in both directions is queued until {@link carry}. The model
 * observes it at nsqd's end, where the order is defined.
 */
export class Connection implements Transport {
  readonly remoteHost = '10.0.0.1'
  readonly remotePort: number
  readonly offersTls = false
  readonly tls = undefined
  readonly compression = undefined
  readonly conversation: Conversation
  /** The network lets nothing through. */
  isHeld = false
  /** The client reads nothing. */
  isDeaf = false
  readonly #process: Process
  readonly #truth: Truth
  readonly #receiver: Receiver
  #events!: TransportEvents
  #commands: Command[] = []
  #news: News[] = []
  #unread: Unread[] = []
  /** The progress of the client's half-close. */
  #end: 'open' | 'on its way' | 'there' = 'open'
  #isPaused = false
  #isIgnored = false
  #isClosed = false

  constructor(process: Process, truth: Truth, conversation: Conversation, receiver: Receiver) {
    this.#process = process
    this.#truth = truth
    this.conversation = conversation
    this.#receiver = receiver
    this.remotePort = 1_024 + conversation.client
  }

  // ---- The client's end -----------------------------------------------------------------------------------------

  get isClosed(): boolean {
    return this.#isClosed
  }

  send(...commands: readonly Command[]): void {
    if (this.#end === 'open') this.#commands.push(...commands)
  }

  /** The client disappears and nsqd sees a reset. Data in transit is lost. */
  cut(): void {
    this.#commands = []
    this.#close()
  }

  /** The client half-closes, and keeps reading. */
  shut(): void {
    if (this.#end === 'open') this.#end = 'on its way'
  }

  /** The client reads again. */
  hear(): void {
    this.isDeaf = false
    for (const { pieces, copy, written } of this.#unread.splice(0)) {
      if (!copy.equals(Buffer.concat(pieces))) {
        this.#truth.break('bytes that a socket has borrowed do not change', 'they did')
      }
      written()
    }
  }

  // ---- The network ----------------------------------------------------------------------------------------------

  /** Delivers the data in transit. Returns whether there was any. */
  carry(): boolean {
    if (this.isHeld || !this.#process.isRunning) return false
    return this.#carryCommands() || this.#carryNews()
  }

  #carryCommands(): boolean {
    if (this.#isPaused || this.#isClosed) return false
    if (this.#commands.length === 0) return this.#carryEnd()
    const commands = this.#commands.splice(0)
    if (this.#isIgnored) return true
    for (const command of commands) this.#truth.read(this.conversation, command)
    const bytes = Buffer.concat(commands.map((command) => command.bytes))
    // Sometimes in two pieces, which may cut a command.
    const cut = commands.length % 3 === 0 ? Math.floor(bytes.length / 2) : bytes.length
    this.#events.onBytes(bytes.subarray(0, cut))
    if (cut < bytes.length && !this.#isClosed) this.#events.onBytes(bytes.subarray(cut))
    return true
  }

  #carryEnd(): boolean {
    if (this.#end !== 'on its way') return false
    this.#end = 'there'
    this.conversation.end()
    this.#events.onEnd()
    return true
  }

  #carryNews(): boolean {
    if (this.#news.length === 0 || this.isDeaf) return false
    for (const news of this.#news.splice(0)) {
      if (news === 'heartbeat') this.#receiver.onHeartbeat()
      else if (news === 'end') this.cut()
      else this.#receiver.onMessage(news.id, news.attempts)
    }
    return true
  }

  // ---- nsqd's end -----------------------------------------------------------------------------------------------

  start(events: TransportEvents): void {
    this.#events = events
  }

  get pendingBytes(): number {
    return this.#unread.reduce((sum, { copy }) => sum + copy.length, 0)
  }

  get unreadBytes(): number {
    return this.pendingBytes
  }

  get heldBytes(): number {
    return this.pendingBytes
  }

  write(pieces: readonly Uint8Array[], written: () => void): void {
    if (this.#process.isDead) return
    const copy = Buffer.concat(pieces)
    this.#tell(copy)
    if (this.isDeaf && !this.#isClosed) this.#unread.push({ pieces, copy, written })
    else this.#process.clock.soon(written)
  }

  #tell(bytes: Buffer): void {
    const view = { type: 0, start: 0, end: 0 }
    const { conversation } = this
    for (let at = 0; readFrame(bytes, at, bytes.length, MAX_FRAME_BYTES, view); at = view.end) {
      const data = bytes.subarray(view.start, view.end)
      if (view.type === FRAME_TYPE_MESSAGE) {
        const message = decodeMessage(data)
        this.#truth.delivered(conversation, message)
        this.#news.push(message)
      } else if (view.type === FRAME_TYPE_ERROR) {
        this.#truth.refused(conversation, data.toString('latin1'))
      } else if (data.toString('latin1') === HEARTBEAT) {
        this.#news.push('heartbeat')
      } else {
        this.#truth.answered(conversation)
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
    if (!this.#process.isDead) this.conversation.end(true)
  }

  upgrade(): void {
    throw new Error('no client asked for an upgrade')
  }

  end(): void {
    this.#news.push('end')
  }

  destroy(): void {
    if (!this.#process.isDead) this.#close()
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.conversation.end()
    // As a socket does, in a later turn.
    this.#process.clock.soon(() => {
      this.#events.onClosed()
      for (const { written } of this.#unread.splice(0)) written()
    })
    this.#receiver.onClosed()
  }
}
