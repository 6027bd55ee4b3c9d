import { MemberlistError } from '../../errors.ts'
import type { Envelope } from '../../wire/envelope.ts'
import { sealStream, StreamReader } from '../../wire/stream.ts'
import type { StreamMessage } from '../../wire/messages/stream-messages.ts'
import { formatEndpoint } from '../address.ts'
import type { Counters } from '../counters.ts'
import type { Clock, Endpoint, Network, Stream, Timer } from '../environment.ts'

export type StreamResult = StreamMessage | MemberlistError | undefined

interface Call {
  readonly to: Endpoint
  readonly reader: StreamReader
  readonly onDone: (result: StreamResult) => void
  stream: Stream | undefined
  timer: Timer | undefined
}

/** Sends each message over a new outbound connection. */
export class Dialer {
  readonly #clock: Clock
  readonly #network: Network
  readonly #envelope: Envelope
  readonly #counters: Counters
  readonly #calls = new Set<Call>()
  #isClosed = false

  constructor(clock: Clock, network: Network, envelope: Envelope, counters: Counters) {
    this.#clock = clock
    this.#network = network
    this.#envelope = envelope
    this.#counters = counters
  }

  /**
   * Sends a message and waits until the peer responds or closes.
   *
   * @param expectsResponse whether a response is expected; if not, a clean close means success
   * @param onDone called once, with the response, an error, or `undefined` if no response is
   *   expected
   */
  call(
    to: Endpoint,
    message: Buffer,
    expectsResponse: boolean,
    timeoutMs: number,
    onDone: (result: StreamResult) => void,
  ): void {
    const where = formatEndpoint(to.address, to.port)
    if (this.#isClosed) return onDone(new MemberlistError('ERR_CLOSED', 'this member was closed'))
    const reader = new StreamReader(this.#envelope, true)
    const call: Call = { to, reader, onDone, stream: undefined, timer: undefined }
    this.#calls.add(call)
    call.timer = this.#clock.after(timeoutMs, () => {
      const text = `${where} did not respond within ${timeoutMs} ms`
      this.#finish(call, new MemberlistError('ERR_TIMEOUT', text))
    })
    call.stream = this.#network.connect(to, {
      onBytes: (chunk) => this.#read(call, chunk),
      onClose: (error) => {
        const isTaken = error === undefined && !expectsResponse
        const text = error?.message ?? 'closed without a response; check that label and keys match'
        const failure = new MemberlistError('ERR_CONNECTION', `${where}: ${text}`, error)
        this.#finish(call, isTaken ? undefined : failure)
      },
    })
    const sealed = sealStream(message, this.#envelope, true)
    this.#counters.streamBytesOut += sealed.length
    call.stream.write(sealed)
    if (!expectsResponse) call.stream.end()
  }

  close(): void {
    this.#isClosed = true
    for (const call of this.#calls) {
      this.#finish(call, new MemberlistError('ERR_CLOSED', 'this member was closed'))
    }
  }

  #read(call: Call, chunk: Buffer): void {
    if (!this.#calls.has(call)) return
    this.#counters.streamBytesIn += chunk.length
    const where = formatEndpoint(call.to.address, call.to.port)
    try {
      const message = call.reader.push(chunk)
      if (message === undefined) return
      const refusal =
        message.kind === 'error'
          ? new MemberlistError('ERR_CONNECTION', `${where} refused: ${message.text}`)
          : undefined
      this.#finish(call, refusal ?? message)
    } catch (cause) {
      const text = `${where} sent an invalid response: ${(cause as Error).message}`
      this.#finish(call, new MemberlistError('ERR_CONNECTION', text, cause))
    }
  }

  #finish(call: Call, result: StreamResult): void {
    if (!this.#calls.delete(call)) return
    call.timer?.cancel()
    call.stream?.abort()
    call.onDone(result)
  }
}
