import type { Clock, Random, Timer } from '../environment.ts'

export interface AckHandler {
  onAck(payload: Buffer): void
  onNack?(): void
  onTimeout(): void
}

interface PendingPing {
  readonly handler: AckHandler
  readonly timer: Timer
}

const MAX_PENDING = 4_096
const MAX_SEQUENCE = 0xffff_ffff

/** The handlers of outstanding pings, by sequence number. */
export class AckHandlers {
  readonly #clock: Clock
  readonly #pending = new Map<number, PendingPing>()
  #last: number

  constructor(clock: Clock, random: Random) {
    this.#clock = clock
    // A random start makes sequence numbers harder to guess for forged acks.
    this.#last = Math.floor(random() * 0x7fff_ffff)
  }

  get isFull(): boolean {
    return this.#pending.size >= MAX_PENDING
  }

  /**
   * Registers a handler and returns the ping's sequence number. Either `onAck` or `onTimeout` is
   * called, once.
   */
  expect(timeoutMs: number, handler: AckHandler): number {
    this.#last = this.#last === MAX_SEQUENCE ? 1 : this.#last + 1
    const seqNo = this.#last
    const timer = this.#clock.after(timeoutMs, () => {
      this.#pending.delete(seqNo)
      handler.onTimeout()
    })
    this.#pending.set(seqNo, { handler, timer })
    return seqNo
  }

  ack(seqNo: number, payload: Buffer): void {
    const pending = this.#pending.get(seqNo)
    if (pending === undefined) return
    this.forget(seqNo)
    pending.handler.onAck(payload)
  }

  nack(seqNo: number): void {
    this.#pending.get(seqNo)?.handler.onNack?.()
  }

  forget(seqNo: number): void {
    this.#pending.get(seqNo)?.timer.cancel()
    this.#pending.delete(seqNo)
  }

  close(): void {
    for (const seqNo of this.#pending.keys()) this.forget(seqNo)
  }
}
