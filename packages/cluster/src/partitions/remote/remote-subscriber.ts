// Hot: takes every run of messages that another node fetches.

import type { Channel, Lender, Subscriber } from '@tsq/broker'
import { frameBytesAt, MESSAGE_ID_OFFSET } from '@tsq/protocol'

import { type Fetch, FETCH_MS } from './records.ts'

/** A fetch gets no further run of messages once it has this many bytes. */
const FETCH_BYTES = 256 * 1024

/** On a leader: a consumer of another node. It has capacity only during a fetch. */
export class RemoteSubscriber implements Subscriber {
  readonly id: number
  readonly name: string | undefined
  msgTimeoutMs = 0
  readonly sampleRate: number
  readonly takesHeaders: boolean
  readonly mayDiscard: boolean
  inFlight = 0
  inFlightElsewhere = 0
  isListed = false
  unconfirmedSinceMs = Infinity
  readonly #channel: Channel
  /** The last fetch, and its frames until the relay has accepted them. */
  #fetch = 0
  #runs: Buffer[] = []
  #bytes = 0
  #room = 0

  constructor(id: number, channel: Channel, fetch: Fetch) {
    this.id = id
    this.#channel = channel
    this.name = fetch.name
    this.sampleRate = fetch.sampleRate
    this.takesHeaders = fetch.takesHeaders
    this.mayDiscard = fetch.mayDiscard
  }

  fetch({ fetch, count, takesSuspect }: Fetch, nowMs: number): { count: number; runs: Buffer[] } {
    const before = this.inFlight
    this.#fetch = fetch
    this.#runs = []
    this.#bytes = 0
    this.#room = takesSuspect ? 1 : count
    this.unconfirmedSinceMs = nowMs
    // The channel gives a suspect only to a subscriber with nothing in flight.
    this.inFlightElsewhere = takesSuspect ? 0 : 1
    try {
      this.#channel.dispatchTo(this)
    } finally {
      this.#room = 0
    }
    return { count: this.inFlight - before, runs: this.#runs }
  }

  /** The first `count` messages of the fetch have reached the consumer, and the others never will. */
  accept(fetch: number, count: number): void {
    if (fetch !== this.#fetch) return
    let seen = 0
    for (const run of this.#runs) {
      for (let at = 0; at < run.length; at += frameBytesAt(run, at)) {
        if (++seen > count) this.#channel.takeBack(this, run, at + MESSAGE_ID_OFFSET)
      }
    }
    this.#runs = []
    this.unconfirmedSinceMs = Infinity
  }

  /** Call before each fetch, since the timeout grows on a slow link. */
  setTimeout(fetch: Fetch): void {
    this.msgTimeoutMs = fetch.msgTimeoutMs + FETCH_MS
  }

  room(): number {
    return this.#bytes < FETCH_BYTES ? this.#room : 0
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    this.#runs.push(Buffer.from(frames))
    this.#bytes += frames.length
    this.#room -= count
    lender?.release()
  }

  /** The connection is the relay's to close. */
  close(): void {}
}
