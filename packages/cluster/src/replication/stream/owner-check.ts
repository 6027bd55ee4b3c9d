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
 * acknowledgement for that long reads the latest owner record before it appends.
 * See docs/dev/replication.md#when-nats-loses-records.
 */
export class OwnerCheck {
  readonly #clock: Pick<Clock, 'now'>
  readonly #claim: Uint8Array
  readonly #peekOwner: () => Promise<StoredRecord | undefined>
  /** When the latest request that confirmed the term was sent. */
  #confirmedMs = -Infinity
  /** A request that was sent before this time confirms nothing. */
  #doubtedMs = -Infinity

  /**
   * @param claim the record that starts the term.
   * @param peekOwner must work without the stream's NATS leader. A hung NATS leader may be replaced
   * only after a write, and writes wait for this check.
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
   * Reads the stream's latest owner record. Never rejects.
   *
   * Another term's record only casts doubt on this term, because that record may come from a
   * replica that lags. A stream without any owner record confirms the term, since there is no
   * successor.
   */
  async refresh(): Promise<void> {
    const sentMs = this.#clock.now()
    try {
      const owner = await this.#peekOwner()
      if (owner === undefined || hasSameWriter(owner.record, this.#claim)) this.confirm(sentMs)
      else this.doubt()
    } catch {
      // Nothing is confirmed, so the last confirmation will expire.
    }
  }
}
