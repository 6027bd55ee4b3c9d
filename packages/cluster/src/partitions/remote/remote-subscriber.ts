// Hot: takes every run of messages that another node fetches.

import type { ChannelLog, LeaseHolder, Lender, Subscriber } from '@tsq/broker'
import { frameBytesAt, MESSAGE_ID_OFFSET } from '@tsq/protocol'

import { type Fetch, FETCH_MS } from '../exchange/records.ts'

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
  readonly holder: LeaseHolder | undefined
  isSilent = false
  isClosing = false
  refusesSuspects = false
  /** If it has a holder, the token of its last fetch. */
  token: number | undefined
  inFlight = 0
  inFlightElsewhere = 0
  isListed = false
  unconfirmedSinceMs = Infinity
  readonly #log: ChannelLog
  /** The last fetch, and its frames until the relay has accepted them. */
  #fetch = 0
  #runs: Buffer[] = []
  #bytes = 0
  #count = 0
  #room = 0

  constructor(id: number, log: ChannelLog, fetch: Fetch) {
    this.id = id
    this.#log = log
    this.name = fetch.name
    this.sampleRate = fetch.sampleRate
    this.takesHeaders = fetch.takesHeaders
    this.mayDiscard = fetch.mayDiscard
    this.holder = fetch.holder
  }

  fetch({ fetch, count, takesSuspect }: Fetch, nowMs: number): { count: number; runs: Buffer[] } {
    this.#fetch = fetch
    this.#runs = []
    this.#bytes = 0
    this.#count = 0
    this.#room = takesSuspect ? 1 : count
    this.unconfirmedSinceMs = nowMs
    // The channel gives a suspect only to a subscriber with nothing in flight.
    this.inFlightElsewhere = takesSuspect ? 0 : 1
    this.refusesSuspects = !takesSuspect
    try {
      this.#log.dispatchTo(this)
    } finally {
      this.#room = 0
    }
    return { count: this.#count, runs: this.#runs }
  }

  /** The first `count` messages of the fetch have reached the consumer, and the others never will. */
  accept(fetch: number, count: number, owner: Pick<ChannelLog, 'takeBack'> = this.#log): void {
    if (fetch !== this.#fetch) return
    let seen = 0
    this.forEachUnaccepted((run, idOffset) => {
      if (++seen > count) owner.takeBack(this, run, idOffset)
    })
    this.#runs = []
    this.unconfirmedSinceMs = Infinity
  }

  /** Call before each fetch, since the timeout grows on a slow link. */
  setTimeout(fetch: Fetch): void {
    this.msgTimeoutMs = fetch.msgTimeoutMs + FETCH_MS
  }

  /** Visits the messages of the last fetch, unless the relay has said how many it has accepted. */
  forEachUnaccepted(visit: (run: Buffer, idOffset: number) => void): void {
    for (const run of this.#runs) {
      for (let at = 0; at < run.length; at += frameBytesAt(run, at))
        visit(run, at + MESSAGE_ID_OFFSET)
    }
  }

  leased(token: number): void {
    this.token = token
  }

  room(): number {
    return this.#bytes < FETCH_BYTES ? this.#room : 0
  }

  deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    this.#runs.push(Buffer.from(frames))
    this.#bytes += frames.length
    this.#count += count
    this.#room -= count
    lender?.release()
  }

  /** The connection is the relay's to close. */
  close(): void {}
}
