import type { Duplex } from 'node:stream'
import type { Clock } from '../consumer/clock.ts'

/**
 * An nsqd in this process, without a port. `openBroker` of the `tsq` package creates one; producers
 * and consumers accept it instead of an address.
 *
 * @category Consumer
 */
export interface EmbeddedNsqd {
  /** The name by which events and errors refer to this nsqd. */
  readonly address: string
  /** The clock for a consumer's back-off; real time when absent. */
  readonly clock?: Clock
  /**
   * Opens a connection that behaves like a socket. Throws once the nsqd is closed, which is
   * permanent.
   */
  connect(): Duplex
}
