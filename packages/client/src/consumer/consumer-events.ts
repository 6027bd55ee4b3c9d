import type { NsqError, ValidationError } from '../errors.ts'
import type { Message } from './message.ts'

/**
 * Events of a {@link Consumer}, with the arguments of their listeners.
 *
 * @category Consumer
 * @interface
 */
export type ConsumerEvents = {
  /** The consumer has subscribed on an nsqd. */
  connect: [address: string]
  /** A connection was closed. There is no error when this side closed it. */
  disconnect: [address: string, error: NsqError | undefined]
  /**
   * A background failure: of a connection, a lookup, a FIN, REQ or TOUCH, or a listener. Never
   * thrown. Without a listener or a `logger`, the first one is printed on standard error.
   * A server that stays unreachable is reported once, and again if it fails in another way.
   */
  error: [error: Error]
  /**
   * A handler threw or rejected, and its message is requeued. A failed batch is reported once, with
   * its first unsettled message. With `leases`, also a handler that has reached `max_run_time`, or
   * lost its lease to a blocked event loop. Without a listener or a `logger`, the first failure is printed on
   * standard error.
   */
  handlerError: [error: Error, message: Message]
  /**
   * A message does not match the `schema`. It is dead-lettered afterwards, unless a listener has
   * settled it. Without a listener or a `logger`, the first one is printed on standard error.
   */
  invalid: [error: ValidationError, message: Message]
  /** A message exceeded `maxAttempts`; it is finished afterwards. */
  giveUp: [message: Message]
  /** The consumer receives no messages for `durationMs`, then a single one as a probe. */
  backoff: [level: number, durationMs: number]
  /** Back-off is over. */
  resume: []
  /** The consumer is closed. */
  close: []
}

/**
 * Counters since the consumer was created, and its current state.
 *
 * @category Consumer
 */
export interface ConsumerStats {
  /** Messages received, including redeliveries. */
  readonly messagesReceived: number
  /** FIN commands sent, including those for messages that exceeded `maxAttempts`. */
  readonly messagesFinished: number
  /** REQ commands sent, except those that dead-letter. */
  readonly messagesRequeued: number
  readonly messagesGivenUp: number
  /**
   * Messages dead-lettered by `deadLetter()` or the `schema`. Those that exceed nsqd's
   * `max_attempts` count as requeued.
   */
  readonly messagesDeadLettered: number
  /** Messages currently in flight. */
  readonly messagesInFlight: number
  /** Open connections to nsqd. */
  readonly connections: number
  /** The consumer's back-off level; 0 when it is not backing off. */
  readonly backoffLevel: number
}
