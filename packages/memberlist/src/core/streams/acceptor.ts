import type { Envelope } from '../../wire/envelope.ts'
import { ackBody, errorBody } from '../../wire/messages/bodies.ts'
import { sealStream, StreamReader } from '../../wire/stream.ts'
import type { StreamMessage } from '../../wire/messages/stream-messages.ts'
import { LabelError } from '../../wire/wire-error.ts'
import type { Application } from '../application.ts'
import type { Counters } from '../counters.ts'
import type { Clock, Endpoint, Stream, StreamListener, Timer } from '../environment.ts'
import type { Settings } from '../settings.ts'
import type { Tables } from './tables.ts'

/**
 * Low, because unauthenticated peers can open them and each takes a file descriptor. nsqd reserves
 * this many.
 */
const MAX_STREAMS = 256
/** Bytes buffered for incomplete messages, summed over all connections. */
const MAX_WAITING_BYTES = 128 * 1_024 * 1_024
/** Error replies reveal information to unauthenticated peers, so they are rate-limited. */
const REFUSAL_INTERVAL_MS = 100
const NO_PAYLOAD = Buffer.alloc(0)

export interface AcceptorContext {
  readonly settings: Settings
  readonly clock: Clock
  readonly envelope: Envelope
  readonly tables: Tables
  readonly application: Application
  readonly counters: Counters
  readonly onUserMessage: (bytes: Buffer, from: Endpoint) => void
}

interface Call {
  readonly stream: Stream
  readonly from: Endpoint
  readonly reader: StreamReader
  timer: Timer
  bytes: number
  hasResponded: boolean
}

/** Serves inbound connections. */
export class Acceptor {
  readonly #context: AcceptorContext
  readonly #calls = new Set<Call>()
  #waitingBytes = 0
  #refusedAtMs = -REFUSAL_INTERVAL_MS

  constructor(context: AcceptorContext) {
    this.#context = context
  }

  accept(stream: Stream, from: Endpoint): StreamListener {
    const { envelope, application } = this.#context
    if (this.#calls.size >= MAX_STREAMS) {
      application.onWarning('OVERLOAD', `over ${MAX_STREAMS} connections; refusing new ones`)
      stream.abort()
      return { onBytes: () => {}, onClose: () => {} }
    }
    const reader = new StreamReader(envelope, false)
    const timer = this.#deadline(stream)
    const call: Call = { stream, from, reader, timer, bytes: 0, hasResponded: false }
    this.#calls.add(call)
    return {
      onBytes: (chunk) => this.#read(call, chunk),
      onClose: () => {
        this.#release(call)
        call.timer.cancel()
        this.#calls.delete(call)
      },
    }
  }

  close(): void {
    for (const { stream, timer } of this.#calls) {
      timer.cancel()
      stream.abort()
    }
  }

  #deadline(stream: Stream): Timer {
    return this.#context.clock.after(this.#context.settings.tcpTimeoutMs, () => stream.abort())
  }

  #release(call: Call): void {
    this.#waitingBytes -= call.bytes
    call.bytes = 0
  }

  #read(call: Call, chunk: Buffer): void {
    if (call.hasResponded) return
    this.#context.counters.streamBytesIn += chunk.length
    call.bytes += chunk.length
    this.#waitingBytes += chunk.length
    if (this.#waitingBytes > MAX_WAITING_BYTES) {
      const text = `over ${MAX_WAITING_BYTES} bytes buffered for incomplete messages; closing a connection`
      this.#context.application.onWarning('OVERLOAD', text)
      call.stream.abort()
      return
    }
    let message: StreamMessage | undefined
    try {
      message = call.reader.push(chunk)
    } catch (error) {
      this.#refuse(call, error as Error)
      return
    }
    if (message === undefined) return
    call.hasResponded = true
    this.#release(call)
    this.#handle(call, message)
  }

  #handle(call: Call, message: StreamMessage): void {
    const { tables, settings, application } = this.#context
    if (message.kind === 'pushPull') {
      call.timer.cancel()
      call.timer = this.#deadline(call.stream)
      this.#respond(call, tables.encode(message.pushPull.join))
      // The sender only reads the table, or means the member that had this address before.
      if (!message.pushPull.join && !tables.listsSelf(message.pushPull)) return
      const problem = tables.merge(message.pushPull)
      if (problem === undefined) return
      application.onWarning('REFUSED', `member list from ${call.from.address}: ${problem}`)
    } else if (message.kind === 'ping' && ['', settings.name].includes(message.ping.node)) {
      this.#respond(call, ackBody.encode({ payload: NO_PAYLOAD, seqNo: message.ping.seqNo }))
    } else if (message.kind === 'user') {
      call.stream.end()
      if (message.bytes.length > 0) this.#context.onUserMessage(message.bytes, call.from)
    } else {
      call.stream.abort()
    }
  }

  #respond(call: Call, message: Buffer): void {
    const sealed = sealStream(message, this.#context.envelope, false)
    this.#context.counters.streamBytesOut += sealed.length
    call.stream.write(sealed)
    call.stream.end()
  }

  #refuse(call: Call, error: Error): void {
    const { clock, counters, application } = this.#context
    call.hasResponded = true
    this.#release(call)
    counters.rejected++
    application.onWarning('BAD_STREAM', `${call.from.address}: ${error.message}`)
    const isSilent =
      error instanceof LabelError || clock.now() - this.#refusedAtMs < REFUSAL_INTERVAL_MS
    if (isSilent) return call.stream.abort()
    this.#refusedAtMs = clock.now()
    this.#respond(call, errorBody.encode({ error: error.message }))
  }
}
