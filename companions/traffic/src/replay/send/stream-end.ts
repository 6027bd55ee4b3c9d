// When to leave a response that does not end by itself, such as an event stream: when the recorded client did.

import { type Exchange, headerOf, isEventStream } from '../../http/exchange.ts'

/** How long a stream that has delivered less than the recorded one may be late. */
const GRACE_MS = 2_000
const EVENT_END = /^data:.*\r?\n(?:.+\r?\n)*?\r?\n/gm
/** The end of a larger event is found by its last lines alone. */
const MAX_EVENT_CHARS = 64 << 10

export class StreamEnd {
  readonly #lastedMs: number
  /** How long it stays open in any case. */
  readonly #keptMs: number
  readonly #countsEvents: boolean
  /** The events or bytes that are still to come. */
  #left: number
  #rest = ''
  /** How long it had been open when a request last needed it. */
  #neededMs = -Infinity

  private constructor(lastedMs: number, keptMs: number, countsEvents: boolean, left: number) {
    this.#lastedMs = lastedMs
    this.#keptMs = keptMs
    this.#countsEvents = countsEvents
    this.#left = left
  }

  /** Returns undefined unless the recorded response was a stream. */
  static of({ response }: Exchange, speed: number): StreamEnd | undefined {
    if (response === undefined) return undefined
    const { flaw, headers, body, bodyBytes } = response
    const isEvents = isEventStream(response)
    const wasLeft = flaw === 'aborted' || flaw === 'partial'
    if (!isEvents && !(wasLeft && headerOf(headers, 'content-length') === undefined))
      return undefined
    const lastedMs = (response.endedAt - response.beganAt) / 1_000
    const countsEvents = isEvents && headerOf(headers, 'content-encoding') === undefined
    // A stream that its server ended is given the time to end again.
    const keptMs = lastedMs / speed + (flaw === undefined ? GRACE_MS : 0)
    const events = body.toString('latin1').match(EVENT_END)?.length ?? 0
    return new StreamEnd(lastedMs, keptMs, countsEvents, countsEvents ? events : bodyBytes)
  }

  /** Whether it has delivered as much as the recorded one. */
  get isComplete(): boolean {
    return this.#left <= 0
  }

  /** Notes that a request may still cause an event. */
  extend(openMs: number): void {
    this.#neededMs = openMs
  }

  /** Whether such an event may be on its way. */
  isExtended(openMs: number): boolean {
    return !this.isComplete && openMs < this.#neededMs + GRACE_MS
  }

  add(chunk: Buffer): void {
    if (!this.#countsEvents) this.#left -= chunk.length
    if (!this.#countsEvents || this.#left <= 0) return
    const text = this.#rest + chunk.toString('latin1')
    let end = 0
    for (const { index, 0: event } of text.matchAll(EVENT_END)) {
      this.#left -= 1
      end = index + event.length
    }
    const rest = text.slice(end)
    this.#rest = rest.length > MAX_EVENT_CHARS ? `data:${rest.slice(-100)}` : rest
  }

  /**
   * @param openMs since its head arrived
   * @param quietMs since the target answered any other request, which may cause an event
   */
  isDue(openMs: number, quietMs: number, timeoutMs: number): boolean {
    if (openMs < this.#keptMs) return false
    if (this.#left <= 0 || openMs > Math.max(this.#keptMs + GRACE_MS, timeoutMs)) return true
    return openMs > this.#lastedMs + GRACE_MS && quietMs > GRACE_MS
  }
}
