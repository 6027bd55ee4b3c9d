import type { NsqError } from '../errors.ts'
import type { Message } from './message.ts'

/**
 * Events of a {@link Consumer}, with the arguments of their listeners.
 *
 * @category Consumer
 * @interface
 */
export type ConsumerEvents = {
  /** Subscribed on an nsqd. */
  connect: [address: string]
  /** A connection was closed. There is no error when this side closed it. */
  disconnect: [address: string, error: NsqError | undefined]
  /**
   * Something failed in the background: a connection, an nsqlookupd, an answer to a message, a listener. Never thrown.
   * Without a listener or a `logger`, the first one is printed on standard error.
   */
  error: [error: Error]
  /**
   * A handler threw or rejected, and its message is requeued. Without a listener or a `logger`, the first failure
   * is printed on standard error.
   */
  handlerError: [error: Error, message: Message]
  /** A message exceeded `maxAttempts`; it is finished afterwards. */
  giveUp: [message: Message]
  /** The consumer takes no messages for `durationMs`, then a single one as a test. */
  backoff: [level: number, durationMs: number]
  /** Back-off is over. */
  resume: []
  /** The consumer is closed. */
  close: []
}

/**
 * Counters since the consumer was made, and its present state.
 *
 * @category Consumer
 */
export interface ConsumerStats {
  /** Deliveries. */
  readonly messagesReceived: number
  /** FINs, those of given up messages among them. */
  readonly messagesFinished: number
  /** REQs. */
  readonly messagesRequeued: number
  readonly messagesGivenUp: number
  /** In flight now. */
  readonly messagesInFlight: number
  /** Open connections to nsqd. */
  readonly connections: number
  /** 0 when it is not backing off. */
  readonly backoffLevel: number
}
