import assert from 'node:assert/strict'

import { asError } from '@tsq/protocol'

/** A URL or nsqd that messages are sent to. */
export interface Destination<M> {
  /** As written on the command line. */
  readonly name: string
  /** Resolves once the message is accepted. Rejects if it was refused or the outcome is unknown. */
  send(message: M): Promise<void>
}

/** Called for each attempt, for the status lines and the log. */
interface DeliveryEvents {
  onSent(index: number, tookMs: number): void
  onFailed(index: number, error: Error, tookMs: number): void
}

/** A request in progress. */
interface ActiveRequest {
  readonly beganAtMs: number
}

/** The destinations, and the requests in progress to each. */
export class Destinations<M> {
  readonly #destinations: readonly Destination<M>[]
  readonly #events: DeliveryEvents
  /** For each destination, oldest first. */
  readonly #running: readonly Set<ActiveRequest>[]
  /** How many of the concurrent requests each destination may have. */
  readonly #share: number

  /** @param concurrency how many messages are delivered at the same time. */
  constructor(
    destinations: readonly Destination<M>[],
    concurrency: number,
    events: DeliveryEvents,
  ) {
    this.#destinations = destinations
    this.#events = events
    this.#running = destinations.map(() => new Set())
    this.#share = Math.max(1, Math.floor(concurrency / destinations.length))
  }

  get size(): number {
    return this.#destinations.length
  }

  /** Whether it has used its share of the concurrent requests while another has not. More would delay the other. */
  isFull(index: number): boolean {
    return this.#hasShare(index) && this.#running.some((_, other) => !this.#hasShare(other))
  }

  /** How long its oldest request has been running; 0 for none. */
  oldestMs(index: number, nowMs: number): number {
    for (const { beganAtMs } of this.#running[index] ?? []) return nowMs - beganAtMs
    return 0
  }

  /**
   * @returns how long it took, in milliseconds.
   * @throws the destination's error.
   */
  async send(index: number, message: M): Promise<number> {
    const destination = this.#destinations[index]
    const running = this.#running[index]
    assert(destination !== undefined && running !== undefined, `no destination ${index}`)
    const request = { beganAtMs: performance.now() }
    running.add(request)
    try {
      await destination.send(message)
      const tookMs = performance.now() - request.beganAtMs
      this.#events.onSent(index, tookMs)
      return tookMs
    } catch (error) {
      const failure = asError(error)
      this.#events.onFailed(index, failure, performance.now() - request.beganAtMs)
      throw failure
    } finally {
      running.delete(request)
    }
  }

  #hasShare(index: number): boolean {
    return (this.#running[index]?.size ?? 0) >= this.#share
  }
}
