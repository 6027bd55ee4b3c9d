import { decodeMessage, FRAME_TYPE_MESSAGE, readFrame, RESPONSE_LEASE } from '@tsq/protocol'
import { PlainTransport } from '@tsq/testing/simulation'

import type { Transport, TransportEvents } from '../../../src/session/transport.ts'
import type { Process } from '../system/process.ts'
import type { Job, Ledger } from './ledger.ts'

const MAX_FRAME_BYTES = 1024 * 1024

export interface Run {
  readonly job: Job
  readonly lease: string
  readonly attempts: number
}

/** A message, the text of any other frame, or undefined once the connection has closed. */
export type Incoming = Run | string | undefined

/** A worker's connection. Data waits in both directions until it is transferred. */
export class Link extends PlainTransport<TransportEvents> implements Transport {
  /** Until this time the network delays data to nsqd, and data from it. */
  readonly blockedUntilMs = { out: 0, in: 0 }
  readonly #process: Process
  readonly #ledger: Ledger
  readonly #holder: string
  readonly #outgoing: Buffer[] = []
  readonly #incoming: Incoming[] = []
  #token = ''
  #isPaused = false
  #isIgnored = false
  #isClosed = false

  constructor(process: Process, ledger: Ledger, holder: string) {
    super('10.0.0.1', 1_024)
    this.#process = process
    this.#ledger = ledger
    this.#holder = holder
    process.open(this)
  }

  // ---- The worker's end -----------------------------------------------------------------------------------------

  send(...commands: readonly Buffer[]): void {
    this.#outgoing.push(...commands)
  }

  /** Passes nsqd the commands in transit. Returns whether there were any. */
  transfer(nowMs: number): boolean {
    const isReading = !this.#isPaused && !this.#isIgnored && !this.#isClosed
    if (!isReading || !this.#process.isRunning || nowMs < this.blockedUntilMs.out) return false
    if (this.#outgoing.length === 0) return false
    const bytes = Buffer.concat(this.#outgoing.splice(0))
    // In two pieces, which may cut a command.
    const cut = bytes.length >> 1
    this.events!.onBytes(bytes.subarray(0, cut))
    this.events!.onBytes(bytes.subarray(cut))
    return true
  }

  /** What has arrived since the last call. */
  receive(nowMs: number): Incoming[] {
    if (this.#process.isDead) return [undefined]
    return nowMs < this.blockedUntilMs.in ? [] : this.#incoming.splice(0)
  }

  // ---- nsqd's end -----------------------------------------------------------------------------------------------

  write(pieces: readonly Uint8Array[], written: () => void): void {
    if (this.#process.isDead) return
    const bytes = Buffer.concat(pieces)
    const view = { type: 0, start: 0, end: 0 }
    for (let at = 0; readFrame(bytes, at, bytes.length, MAX_FRAME_BYTES, view); at = view.end) {
      const data = bytes.subarray(view.start, view.end)
      const text = data.toString('latin1')
      if (view.type === FRAME_TYPE_MESSAGE) {
        const { id, attempts, body } = decodeMessage(data)
        const lease = id + this.#token
        const job = this.#ledger.sent(body.toString(), lease, this.#holder)
        this.#incoming.push({ job, lease, attempts })
      } else if (text.startsWith(RESPONSE_LEASE)) {
        this.#token = text.slice(RESPONSE_LEASE.length)
      } else {
        this.#incoming.push(text)
      }
    }
    this.#process.clock.soon(written)
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
  }

  discardInput(): void {
    this.#isIgnored = true
  }

  end(): void {
    this.#incoming.push(undefined)
  }

  /** Also called by the worker's end, for a reset that nsqd sees. */
  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#incoming.push(undefined)
    this.#process.clock.soon(() => this.events!.onClosed())
  }
}
