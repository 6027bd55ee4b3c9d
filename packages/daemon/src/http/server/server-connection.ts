import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'

import type { ConnectionMemory, MemoryHolder } from '../../net/connection-memory.ts'
import type { RequestHead } from '../request.ts'
import { type FairScheduler, SMALL_READ_BYTES } from './fair-scheduler.ts'
import { MIN_COUNTED_BYTES } from './request-memory.ts'

/** Usually parsed in a few microseconds, but takes 2 ms if it is full of tiny requests or chunks. */
const MIN_SLICE_BYTES = 4 * 1024
/** Slices grow up to this size while they parse quickly, as those of a long body do. */
const MAX_SLICE_BYTES = 16 * 1024
const QUICK_MS = 0.1

type Parse = (this: Socket, bytes: Buffer) => void

interface NodeParser {
  /** The latest request whose head it has parsed. */
  readonly incoming: IncomingMessage | null
  /** Returns the number of bytes parsed, or an error. */
  execute: (bytes: Buffer) => unknown
}

/**
 * Feeds a connection's input to the HTTP parser in small slices. Like NSQ, it handles pipelined requests one at a time,
 * each after the previous response.
 */
export class ServerConnection implements MemoryHolder {
  heldBytes = 0
  readonly #memory: ConnectionMemory | undefined
  /** Roughly the size of the heads that were parsed since the last response. */
  #headBytes = 0
  readonly #socket: Socket
  #parse: Parse | undefined
  readonly #scheduler: FairScheduler
  #sliceBytes = MIN_SLICE_BYTES
  /** Whether reading is paused until the scheduler resumes it. */
  #isHeld = false
  #isItsTurn = false
  /** The request that is being handled. */
  #current: IncomingMessage | undefined
  /** The response to that request, or to the one before if that ends the connection. */
  #response: ServerResponse | undefined
  /** Number of pipelined requests behind it. */
  #waitingCount = 0
  /** Set after invalid input. Ends the connection once all earlier requests are answered. */
  #refuse: (() => void) | undefined

  constructor(socket: Socket, scheduler: FairScheduler, memory?: ConnectionMemory) {
    this.#memory = memory
    this.#socket = socket
    this.#scheduler = scheduler
  }

  /** Inserts this object between the socket and Node's parser. */
  begin(): void {
    const socket = this.#socket
    const [parse] = socket.listeners('data') as Parse[]
    if (parse === undefined) return
    this.#parse = parse
    socket.removeListener('data', parse)
    socket.on('data', (bytes: Buffer) => this.#onData(bytes))
    socket.once('close', () => this.#countHead(0))
  }

  closeForMemory(): void {
    this.#socket.destroy()
  }

  #countHead(bytes: number): void {
    this.#headBytes = bytes
    const counted = bytes > MIN_COUNTED_BYTES ? bytes : 0
    if (counted !== this.heldBytes) this.#memory?.set(this, counted)
  }

  /** @param handle called when all earlier requests are answered. */
  requestStarted(request: IncomingMessage, response: ServerResponse, handle: () => void): void {
    // Node gives a response the socket when all earlier ones are written.
    if (response.socket !== null) {
      this.#current = request
      this.#response = response
      handle()
      return
    }
    this.#waitingCount += 1
    response.once('socket', () =>
      this.#scheduler.wait(() => this.#handleNext(request, response, handle), false),
    )
  }

  /** Call when the response is written. */
  responded(request: RequestHead): void {
    if (this.#current !== request) return
    this.#current = undefined
    // The response refers to its request, which an idle connection should not keep in memory.
    if (this.#response?.shouldKeepAlive === true) this.#response = undefined
    this.#countHead(0)
    if (this.#waitingCount === 0) this.#refuse?.()
  }

  /** @param refuse ends the connection; called when all complete requests are answered. */
  endWith(refuse: () => void): void {
    const isResponding = this.#waitingCount > 0 || this.#current?.complete === true
    const refuseUnlessClosing = (): void => {
      // Nothing may follow a response with `Connection: close`.
      const response = this.#response
      if (response?.writableEnded !== true || response.shouldKeepAlive) refuse()
    }
    if (isResponding) this.#refuse = refuseUnlessClosing
    else refuseUnlessClosing()
  }

  #handleNext(request: IncomingMessage, response: ServerResponse, handle: () => void): void {
    this.#waitingCount -= 1
    if (this.#socket.destroyed) return
    if (this.#refuse !== undefined && !request.complete) {
      this.#refuse()
      return
    }
    this.#current = request
    this.#response = response
    this.#scheduler.spend(handle)
    if (this.#isHeld && !this.#isFull) this.#resumeLater(false)
  }

  /** Whether to stop reading, because requests are queued or the input is invalid. */
  get #isFull(): boolean {
    return this.#waitingCount > 0 || this.#refuse !== undefined
  }

  #onData(bytes: Buffer): void {
    const socket = this.#socket
    const scheduler = this.#scheduler
    const isSmall = bytes.length <= SMALL_READ_BYTES
    const mayGoFirst = isSmall || this.#isItsTurn || !scheduler.isCrowded
    if (!mayGoFirst) {
      this.#holdBack(bytes, false)
      return
    }
    let rest = bytes
    // Node resumes a socket whenever it wants more data, even when it isn't the socket's turn.
    while (!this.#isHeld && !this.#isFull && scheduler.hasTime) {
      rest = this.#parseSlice(rest)
      // The last response has been sent, so the remaining input is not needed.
      if (!socket.writable) return
      if (socket.isPaused()) {
        // Node paused the socket until the responses or the body have been read.
        if (rest.length > 0) socket.unshift(rest)
        return
      }
      if (rest.length === 0) return
    }
    this.#holdBack(rest, isSmall)
  }

  /** Returns the unparsed remainder. */
  #parseSlice(bytes: Buffer): Buffer {
    const size = this.#sliceBytes
    const piece = bytes.subarray(0, size)
    let parsed = size
    const { parser } = this.#socket as { parser?: NodeParser | null }
    if (parser?.incoming?.complete !== false) this.#countHead(this.#headBytes + piece.length)
    const ms = this.#scheduler.spend(() => void (parsed = this.#parsePiece(piece)))
    this.#sliceBytes = ms < QUICK_MS ? Math.min(2 * size, MAX_SLICE_BYTES) : MIN_SLICE_BYTES
    return bytes.subarray(parsed)
  }

  /**
   * Returns how many bytes were used. Node's parser stops after a request with an `Upgrade` header, even if the server does
   * not upgrade, and Node then discards the rest of the piece. Only the parser's own result shows where it has stopped.
   */
  #parsePiece(piece: Buffer): number {
    const { parser } = this.#socket as { parser?: NodeParser | null }
    if (!parser) {
      this.#parse?.call(this.#socket, piece)
      return piece.length
    }
    const { execute } = parser
    let result: unknown
    parser.execute = (input) => (result = execute.call(parser, input))
    try {
      this.#parse?.call(this.#socket, piece)
    } finally {
      // Parsers are pooled.
      parser.execute = execute
    }
    return typeof result === 'number' && result > 0 ? result : piece.length
  }

  #holdBack(bytes: Buffer, isSmall: boolean): void {
    const socket = this.#socket
    socket.pause()
    if (bytes.length > 0) socket.unshift(bytes)
    if (this.#isHeld) return
    this.#isHeld = true
    if (!this.#isFull) this.#resumeLater(isSmall)
  }

  /** Resumes reading when the scheduler allows it. */
  #resumeLater(isSmall: boolean): void {
    this.#scheduler.wait(() => {
      this.#isHeld = false
      this.#isItsTurn = true
      this.#socket.resume()
      // Parses at once, so that the time it takes is counted.
      this.#socket.read()
      this.#isItsTurn = false
    }, isSmall)
  }
}
