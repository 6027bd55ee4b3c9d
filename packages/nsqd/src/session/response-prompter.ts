import type { Clock } from '@tsq/broker'

const FIRST_DELAY_MS = 2
/** By then the client flushes by itself. */
const MAX_DELAY_MS = 1_024

export interface PromptedPeer {
  /** Whether a key waits for a response. */
  awaitsResponse(): boolean
  sendHeartbeat(): void
}

/**
 * Makes a client that buffers its responses send them, through heartbeats at doubling intervals after each delivery. It waits
 * for more messages before it flushes, but the next message of a key waits for the response.
 */
export class ResponsePrompter {
  readonly #clock: Pick<Clock, 'after'>
  readonly #peer: PromptedPeer
  /** The delay of the running timer; 0 if there is none. */
  #delayMs = 0
  #nextDelayMs = FIRST_DELAY_MS
  #cancel: (() => void) | undefined
  readonly #prompt = (): void => {
    this.#delayMs = 0
    if (!this.#peer.awaitsResponse()) return
    this.#peer.sendHeartbeat()
    if (this.#nextDelayMs <= MAX_DELAY_MS) this.#schedule()
  }

  constructor(clock: Pick<Clock, 'after'>, peer: PromptedPeer) {
    this.#clock = clock
    this.#peer = peer
  }

  delivered(): void {
    this.#nextDelayMs = FIRST_DELAY_MS
    if (this.#delayMs === FIRST_DELAY_MS || !this.#peer.awaitsResponse()) return
    this.stop()
    this.#schedule()
  }

  stop(): void {
    if (this.#delayMs > 0) this.#cancel?.()
    this.#delayMs = 0
  }

  #schedule(): void {
    this.#delayMs = this.#nextDelayMs
    this.#nextDelayMs *= 2
    this.#cancel = this.#clock.after(this.#delayMs, this.#prompt)
  }
}
