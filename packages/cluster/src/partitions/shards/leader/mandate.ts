import type { Clock } from '@tsq/broker'

import { MANDATE_MS } from '../../../detection/times.ts'
import type { StreamTerm } from '../../../replication/term/stream-term.ts'
import { CHECK_MS } from '../times.ts'

/**
 * A leader's certainty that no other node delivers from its shard. Each record that NATS
 * acknowledges renews the mandate, for `MANDATE_MS` from when the record was sent.
 */
export class Mandate {
  readonly #clock: Clock
  readonly #term: StreamTerm
  /** Until this time the former leader may still deliver. */
  readonly #formerEndMs: number
  #isRevoked = false

  constructor(clock: Clock, term: StreamTerm, formerEndMs: number) {
    this.#clock = clock
    this.#term = term
    this.#formerEndMs = formerEndMs
  }

  /**
   * Whether this leader has failed, so that its logs may contain messages or changes that the
   * stream lacks.
   */
  get isRevoked(): boolean {
    return this.#isRevoked
  }

  revoke(): void {
    this.#isRevoked = true
  }

  /** The time since the last acknowledged record was sent. */
  get ageMs(): number {
    return this.#clock.now() - this.#term.writer.lastConfirmedMs
  }

  get isHeld(): boolean {
    return this.ageMs < MANDATE_MS && !this.#isRevoked
  }

  get hasFormerEnded(): boolean {
    return this.#clock.now() >= this.#formerEndMs
  }

  /** Resolves once the mandate is held, or the term has ended. */
  whenHeld(): Promise<void> {
    return this.waitFor(() => this.isHeld, Infinity)
  }

  /** Resolves once the former leader's mandate has ended, or this term has. */
  whenFormerEnded(): Promise<void> {
    return this.waitFor(() => this.hasFormerEnded, Infinity)
  }

  /** Resolves once the condition holds, the limit has passed or the term has ended. */
  async waitFor(isDone: () => boolean, limitMs: number): Promise<void> {
    const clock = this.#clock
    const endMs = clock.now() + limitMs
    while (this.#term.state !== 'ended' && !isDone() && clock.now() < endMs) {
      await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve))
    }
  }
}
