import type { NsqError } from '../errors.ts'

/**
 * Events of a {@link Producer}, with the arguments of their listeners.
 *
 * @category Producer
 * @interface
 */
export type ProducerEvents = {
  /** The handshake with nsqd is done. */
  connect: [address: string]
  /** The connection was closed. There is no error when this side closed it. */
  disconnect: [address: string, error: NsqError | undefined]
  /**
   * Something failed in the background. Never thrown. Without a listener or a `logger`, the first
   * one is printed on standard error. A server that stays unreachable is reported once, and again if
   * it fails in another way.
   */
  error: [error: Error]
}

/**
 * Counters since the producer was created.
 *
 * @category Producer
 */
export interface ProducerStats {
  /** Messages that nsqd acknowledged with `OK`. */
  readonly messagesPublished: number
  /** Messages whose publish failed, for any reason. */
  readonly messagesFailed: number
  /** Messages that are queued, or are sent and not yet acknowledged. */
  readonly pendingMessages: number
  /** Total size of the pending bodies. */
  readonly pendingBytes: number
  /** Connections established. */
  readonly connects: number
}
