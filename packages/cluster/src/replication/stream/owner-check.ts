import type { Clock } from '@tsq/broker'

import { MANDATE_MS } from '../../detection/times.ts'
import { hasSameWriter } from '../record/record.ts'
import type { StoredRecord } from './replica-streams.ts'

/**
 * Tells whether a stream was recently seen to belong to a term.
 *
 * An append's condition is only a record number. After NATS has rolled a stream back, a successor
 * uses the lost numbers again, so the former owner's next record would fit once. That takes a
 * rollback and a takeover, which last longer than a mandate. So an owner that has had no
 * acknowledgement for that long reads the latest owner record before it appends. See ADR 41.
 */
export class OwnerCheck {
  readonly #clock: Pick<Clock, 'now'>
  readonly #claim: Uint8Array
  readonly #peekOwner: () => Promise<StoredRecord | undefined>
  /** When the latest request that confirmed the term was sent. */
  #confirmedMs = -Infinity
  /** Requests that were sent earlier confirm nothing. */
  #doubtedMs = -Infinity

  /**
   * @param claim the record that starts the term.
   * @param peekOwner must work without the stream's NATS leader, which only a write may get replaced.
   */
  constructor(
    clock: Pick<Clock, 'now'>,
    claim: Uint8Array,
    peekOwner: () => Promise<StoredRecord | undefined>,
  ) {
    this.#clock = clock
    this.#claim = claim
    this.#peekOwner = peekOwner
  }

  get isConfirmed(): boolean {
    return this.#clock.now() - this.#confirmedMs < MANDATE_MS
  }

  confirm(sentMs: number): void {
    if (sentMs >= this.#doubtedMs) this.#confirmedMs = Math.max(this.#confirmedMs, sentMs)
  }

  doubt(): void {
    this.#confirmedMs = -Infinity
    this.#doubtedMs = this.#clock.now()
  }

  /**
   * Never rejects. Another term's record does not end this term, because it may come from a replica
   * that lags. A stream without an owner record has no successor.
   */
  async refresh(): Promise<void> {
    const sentMs = this.#clock.now()
    try {
      const owner = await this.#peekOwner()
      if (owner === undefined || hasSameWriter(owner.record, this.#claim)) this.confirm(sentMs)
      else this.doubt()
    } catch {
      // The last confirmation runs out.
    }
  }
}
