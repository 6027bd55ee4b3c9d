// Pairs the requests of a connection with its responses, which come in the same order.
//
// After a gap or a late start, an unknown number of responses is outstanding. That is harmless while the client sends
// one request at a time. If it pipelines, responses are left unpaired until the connection has paused.

import {
  hasBody,
  headerOf,
  type HttpRequest,
  type HttpResponse,
  isInterim,
  isSwitch,
  type RequestHead,
  type ResponseHead,
  weightOf,
} from './exchange.ts'
import { REQUESTS, RESPONSES } from './grammar.ts'
import { MessageReader } from './message-reader.ts'

/** More requests than this without a response mean that the responses are not captured. */
const MAX_OPEN = 10_000
/** After this much silence, in microseconds, no response is assumed to be outstanding. */
const PAUSE_US = 1_000_000

/** The protocol that replaced HTTP/1.x on a connection. */
export type Successor = 'upgraded' | 'http2'

/** A server can respond before it has received the whole request. */
interface Open {
  readonly head: RequestHead
  request?: HttpRequest
  response?: HttpResponse
  /** Whether its response has ended, or is not expected any more. */
  isSettled: boolean
}

export class Pairing {
  readonly requests: MessageReader<RequestHead>
  readonly responses: MessageReader<ResponseHead>
  successor: Successor | undefined
  /** The bytes of responses whose request is unknown. */
  unpairedBytes = 0
  readonly #emit: (request: HttpRequest, response: HttpResponse | undefined) => void
  /** The requests whose response has not begun, oldest first. */
  #open: Open[] = []
  #sending: Open | undefined
  #receiving: Open | undefined
  #openBytes = 0
  #isInUnpairedResponse = false
  #isSure: boolean
  #isPipelined = false
  #lastAt = Infinity

  constructor(
    emit: (request: HttpRequest, response: HttpResponse | undefined) => void,
    keptBytes: number,
    isMidStream: boolean,
  ) {
    this.#emit = emit
    this.#isSure = !isMidStream
    this.requests = new MessageReader(
      REQUESTS,
      {
        onHead: (head) => this.#beginRequest(head),
        onMessage: (request) => this.#endRequest(request),
        onLoss: () => this.#loseRequests(),
      },
      keptBytes,
    )
    this.responses = new MessageReader(
      RESPONSES,
      {
        onHead: (head) => this.#beginResponse(head),
        onMessage: (response, wireBytes) => this.#endResponse(response, wireBytes),
        onLoss: () => this.#loseResponses(),
      },
      keptBytes,
    )
    if (isMidStream) this.lose()
  }

  /** The memory that its unfinished exchanges occupy, roughly. */
  get heldBytes(): number {
    return this.#openBytes + this.requests.heldBytes + this.responses.heldBytes
  }

  /** Emits the unfinished exchanges as they are, and searches for the next request. */
  lose(): void {
    this.requests.lose()
    this.responses.lose()
  }

  /** Emits the requests that still await their response. */
  flush(): void {
    for (const open of this.#open.splice(0)) this.#settle(open)
  }

  #beginRequest(head: RequestHead): boolean {
    if (head.version === '2.0') {
      this.#switchTo('http2')
      return false
    }
    // A response to an unseen HEAD announces a body that never comes.
    if (this.#isInUnpairedResponse && !this.#isPipelined) this.responses.lose()
    const isAlone = this.#open.length === 0 && this.#receiving === undefined
    if (isAlone && head.beganAt - this.#lastAt >= PAUSE_US) this.#isSure = true
    this.#isPipelined ||= !isAlone
    this.#sending = { head, isSettled: false }
    this.#open.push(this.#sending)
    if (this.#open.length > MAX_OPEN) this.#isSure = false
    if (this.#isPipelined && !this.#isSure) this.flush()
    return true
  }

  #endRequest(request: HttpRequest): void {
    const open = this.#sending
    if (open === undefined) return
    this.#sending = undefined
    this.#lastAt = request.endedAt
    open.request = request
    this.#openBytes += weightOf(request) + request.target.length
    this.#emitIfDone(open)
  }

  #beginResponse({ status }: ResponseHead): boolean {
    if (isInterim(status)) return false
    this.#receiving = this.#open.shift()
    this.#isInUnpairedResponse = this.#receiving === undefined
    return hasBody(this.#receiving?.head.method ?? '', status)
  }

  #endResponse(response: HttpResponse, wireBytes: number): void {
    if (isInterim(response.status)) return
    const open = this.#receiving
    this.#receiving = undefined
    this.#isInUnpairedResponse = false
    this.#lastAt = response.endedAt
    if (open === undefined) this.unpairedBytes += wireBytes
    else {
      open.response = response
      const isWaiting =
        open === this.#sending && headerOf(open.head.headers, 'expect') !== undefined
      if (isWaiting) this.requests.allowOmittedBody()
      this.#settle(open)
    }
    if (!isSwitch(open?.head.method ?? '', response.status)) return
    this.#switchTo(headerOf(response.headers, 'upgrade') === 'h2c' ? 'http2' : 'upgraded')
  }

  /** The responses to the open requests still come first. */
  #loseRequests(): void {
    this.#isSure = false
  }

  #loseResponses(): void {
    this.#isSure = false
    this.flush()
  }

  #switchTo(successor: Successor): void {
    this.successor = successor
    this.requests.stop()
    this.responses.stop()
    this.flush()
  }

  #settle(open: Open): void {
    open.isSettled = true
    this.#emitIfDone(open)
  }

  #emitIfDone({ request, response, isSettled }: Open): void {
    if (request === undefined || !isSettled) return
    this.#openBytes -= weightOf(request) + request.target.length
    this.#emit(request, response)
  }
}
