// Hot: `add` runs for every response to a lease.

import { LEASE_BYTES } from '@tsq/protocol'

const FIRST_COUNT = 32
const NO_BYTES = Buffer.alloc(0)

/** The leases that one connection has answered since its last renewal. They are named to it if their save fails. */
export class UnconfirmedLeases {
  /** Those that had already ended, by a response that was not saved yet. */
  readonly ended: string[] = []
  #accepted = NO_BYTES
  #length = 0

  get count(): number {
    return this.#length / LEASE_BYTES + this.ended.length
  }

  /** Copies the lease at `offset` of `source`, whose response was accepted. */
  add(source: Buffer, offset: number): void {
    if (this.#length === this.#accepted.length) this.#grow()
    const accepted = this.#accepted
    const at = this.#length
    // For so few bytes, a loop is faster than `copy`.
    for (let i = 0; i < LEASE_BYTES; i++) accepted[at + i] = source[offset + i]!
    this.#length += LEASE_BYTES
  }

  #grow(): void {
    const larger = Buffer.allocUnsafe(Math.max(this.#length * 4, FIRST_COUNT * LEASE_BYTES))
    this.#accepted.copy(larger)
    this.#accepted = larger
  }

  *all(): Iterable<string> {
    for (let at = 0; at < this.#length; at += LEASE_BYTES)
      yield this.#accepted.toString('latin1', at, at + LEASE_BYTES)
    yield* this.ended
  }
}
