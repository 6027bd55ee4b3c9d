// Splits one direction of a captured HTTP connection into messages. Unlike a server's parser, it continues after gaps:
// within a body or a chunk at once, and otherwise at the next segment that begins like a message.

import {
  type Content,
  FIELD_BYTES,
  type Flaw,
  type Head,
  type Header,
  isEventStream,
} from './exchange.ts'
import { addHeader, chunkSizeOf, framingOf, type Grammar } from './grammar.ts'
import { BodyCollector } from './body-collector.ts'

const LF = 0x0a
/** For a head, for trailers, and for the line that begins a chunk. Go's server has the same limit. */
const MAX_HEAD_BYTES = 1 << 20
const NONE: readonly never[] = []

export interface MessageListener<H extends Head> {
  /** Returns whether a body may follow. */
  onHead(head: H): boolean
  /** Gets all of a body as it arrives, also what is not kept. @param chunk a part of what `read` was given */
  onBody?(chunk: Buffer): void
  /** Called once after each `onHead`. @param wireBytes its captured bytes; 0 if it is unfinished */
  onMessage(message: H & Content, wireBytes: number): void
  /** Called when an unknown number of messages may be missing, after the `onMessage` of an unfinished one. */
  onLoss(): void
}

type State =
  | 'start'
  | 'headers'
  | 'sized'
  | 'until-close'
  | 'chunk-size'
  | 'chunk'
  | 'chunk-end'
  | 'trailers'
  | 'lost'
  | 'stopped'

export class MessageReader<H extends Head> {
  skippedBytes = 0
  /** The bytes of an unfinished message. */
  pendingBytes = 0
  /** The bytes that followed `stop`. */
  unreadBytes = 0
  readonly #grammar: Grammar<H>
  readonly #listener: MessageListener<H>
  readonly #body: BodyCollector
  #state: State = 'start'
  #head: H | undefined
  /** The headers, and then the trailers. */
  #fields: Header[] = []
  /** The start of a line that continues in the next segment. */
  #line = ''
  /** The size of the current head, trailers or chunk line. */
  #lineBytes = 0
  /** The size of the head, once it has ended. */
  #headBytes = 0
  /** What remains of a sized body or a chunk. */
  #left = 0
  #beganAt = 0
  #lastAt = 0
  #mayOmitBody = false

  /** @param keptBytes how much of each body is kept */
  constructor(grammar: Grammar<H>, listener: MessageListener<H>, keptBytes: number) {
    this.#grammar = grammar
    this.#listener = listener
    this.#body = new BodyCollector(keptBytes)
  }

  /** The memory that the unfinished message occupies, roughly. */
  get heldBytes(): number {
    if (this.pendingBytes === 0) return 0
    const fields = this.#fields.length + (this.#isPastHead ? this.#head!.headers.length : 0)
    return this.#headBytes + this.#lineBytes + fields * FIELD_BYTES + this.#body.keptBytes
  }

  /** @param bytes borrowed for the call */
  read(bytes: Buffer, at: number): void {
    if (this.#state === 'lost' && this.#grammar.begins(bytes)) this.#state = 'start'
    if (this.#mayOmitBody && this.#grammar.begins(bytes)) this.#finish('aborted')
    this.#mayOmitBody = false
    this.#lastAt = at
    let from = 0
    while (from < bytes.length && this.#state !== 'lost' && this.#state !== 'stopped') {
      from = this.#isInBody ? this.#readBody(bytes, from) : this.#readLine(bytes, from)
    }
    if (this.#state === 'stopped') this.unreadBytes += bytes.length - from
    else this.skippedBytes += bytes.length - from
  }

  /** Handles a gap. @param length infinite if unknown */
  skip(length: number, at: number): void {
    this.#mayOmitBody = false
    if (!this.#isInBody || length > this.#left || length === Infinity) {
      this.lose()
      return
    }
    this.#lastAt = at
    this.#body.miss(length)
    this.#advance(length)
  }

  /**
   * Ends the direction. The bytes of an unfinished message stay in `pendingBytes`.
   *
   * @param flaw of an unfinished message @param isClean whether the sender closed the connection in order
   * @param at when it was closed. An event stream lasts until then, because requests may rely on it after its last event
   */
  end(flaw: Flaw, isClean: boolean, at = 0): void {
    if (this.#isPastHead && isEventStream(this.#head!)) this.#lastAt = Math.max(this.#lastAt, at)
    if (this.#state === 'until-close' && isClean) this.#finish()
    const { pendingBytes } = this
    if (this.#isPastHead) this.#finish(flaw)
    this.pendingBytes = pendingBytes
    this.#state = 'stopped'
  }

  /** Gives up the current message, and searches for the next. */
  lose(): void {
    if (this.#state === 'stopped') return
    const { pendingBytes } = this
    this.skippedBytes += pendingBytes
    this.pendingBytes = 0
    if (this.#isPastHead) this.#finish('missing')
    else this.#reset()
    this.#state = 'lost'
    this.#listener.onLoss()
  }

  /** Another protocol follows. */
  stop(): void {
    this.unreadBytes += this.pendingBytes
    this.pendingBytes = 0
    if (this.#isPastHead) this.#finish('aborted')
    this.#state = 'stopped'
  }

  /** If none of the body has arrived, the next message may come instead: the sender awaited `100 Continue` in vain. */
  allowOmittedBody(): void {
    this.#mayOmitBody = this.#isPastHead && this.#body.bytes === 0
  }

  get #isInBody(): boolean {
    return this.#state === 'sized' || this.#state === 'chunk' || this.#state === 'until-close'
  }

  get #isPastHead(): boolean {
    return this.#head !== undefined && this.#state !== 'headers'
  }

  #readBody(bytes: Buffer, from: number): number {
    const to = Math.min(bytes.length, from + this.#left)
    this.#body.add(bytes, from, to)
    this.#listener.onBody?.(bytes.subarray(from, to))
    this.pendingBytes += to - from
    this.#advance(to - from)
    return to
  }

  #advance(length: number): void {
    this.#left -= length
    if (this.#left > 0) return
    if (this.#state === 'chunk') this.#state = 'chunk-end'
    else this.#finish()
  }

  #readLine(bytes: Buffer, from: number): number {
    const lf = bytes.indexOf(LF, from)
    const to = lf === -1 ? bytes.length : lf + 1
    if (this.pendingBytes === 0) this.#beganAt = this.#lastAt
    this.pendingBytes += to - from
    this.#lineBytes += to - from
    if (this.#lineBytes > MAX_HEAD_BYTES) this.lose()
    else if (lf === -1) this.#line += bytes.toString('latin1', from)
    else {
      const line = this.#line + bytes.toString('latin1', from, lf)
      this.#line = ''
      if (!this.#takeLine(line.endsWith('\r') ? line.slice(0, -1) : line)) this.lose()
    }
    return to
  }

  /** Returns false if the line is invalid. */
  #takeLine(line: string): boolean {
    if (this.#state === 'start') return this.#takeStartLine(line)
    if (this.#state === 'chunk-size') return this.#takeChunkSize(line)
    if (this.#state === 'chunk-end') {
      this.#state = 'chunk-size'
      return line === ''
    }
    if (line !== '') return addHeader(this.#fields, line)
    if (this.#state === 'headers') return this.#beginBody()
    this.#finish()
    return true
  }

  #takeStartLine(line: string): boolean {
    // Some clients end a body with a line break that its length does not count.
    if (line === '') {
      this.#reset()
      return true
    }
    this.#head = this.#grammar.headOf(line, this.#fields, this.#beganAt)
    this.#state = 'headers'
    return this.#head !== undefined
  }

  #takeChunkSize(line: string): boolean {
    const size = chunkSizeOf(line)
    this.#left = size ?? 0
    this.#lineBytes = 0
    this.#state = size === 0 ? 'trailers' : 'chunk'
    return size !== undefined
  }

  #beginBody(): boolean {
    const head = this.#head!
    this.#fields = []
    this.#headBytes = this.#lineBytes
    this.#lineBytes = 0
    this.#state = 'sized'
    const mayHaveBody = this.#listener.onHead(head)
    // The listener may have stopped the reader.
    if (this.#head === undefined) return true
    const framing = mayHaveBody ? framingOf(head.headers, this.#grammar.defaultFraming) : 0
    if (framing === 'chunked') this.#state = 'chunk-size'
    else if (framing === 'close') {
      this.#state = 'until-close'
      this.#left = Infinity
    } else if (framing === 0) this.#finish()
    else this.#left = framing ?? 0
    return framing !== undefined
  }

  #finish(flaw?: Flaw): void {
    const body = this.#body
    const message = Object.assign(this.#head!, {
      bodyBytes: body.bytes,
      flaw: body.flaw === 'missing' ? body.flaw : (flaw ?? body.flaw),
      body: body.take(),
      trailers: this.#fields,
      masked: NONE,
      endedAt: this.#lastAt,
    })
    const wireBytes = flaw === undefined ? this.pendingBytes : 0
    this.#reset()
    this.#listener.onMessage(message, wireBytes)
  }

  #reset(): void {
    this.#state = 'start'
    this.#head = undefined
    this.#fields = []
    this.#line = ''
    this.#lineBytes = 0
    this.#headBytes = 0
    this.pendingBytes = 0
  }
}
