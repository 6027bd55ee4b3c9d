import type { Position } from '@tsq/admin/api'
import type { Message, MessageHeaders } from '@tsq/client'
import type { TemporalDuration } from '@tsq/protocol/calls'

import type { Delay, QueueOptions, QueueWorker } from '../types.ts'

/** The options of an {@link EventBus}. They mean what they do for a `Queue`. */
export type EventBusOptions = Pick<
  QueueOptions,
  'connection' | 'timeoutMs' | 'closeTimeoutMs' | 'maxMessageBytes' | 'tracing'
>

/** The options of one event. The bus emits a `warning` if the topic's settings ignore an `id`. */
export interface EventOptions {
  /**
   * Identifies the event for `dedupe_by`, in place of an id in its body. A repeat is stored once, and
   * another event with this id is refused with an `IdTakenError`.
   */
  readonly id?: string | number | undefined
  /** Makes an event whose `id` is taken a duplicate, even if its content differs. */
  readonly skipIfTaken?: boolean | undefined
  /** The key for `order_by`, in place of a key in its body. A topic without `order_by` or `fair_by` refuses it. */
  readonly key?: string | number | undefined
  /** How long the event waits, or when it is due. A delayed event is exempt from its key's order. */
  readonly delay?: Delay | undefined
  /** Metadata for consumers and filters. */
  readonly headers?: MessageHeaders | undefined
}

export interface ConsumeOptions {
  /** How many events are handled at once; 1 by default. Events with the same key never are. */
  readonly concurrency?: number | undefined
  /** Where the channel begins if it does not exist yet, such as `'beginning'`, `'2h'` or a message id. */
  readonly from?: Position | undefined
}

export interface ConsumeBatchOptions extends ConsumeOptions {
  /** How many batches are handled at once; 1 by default. */
  readonly concurrency?: number | undefined
  /** The most events in a batch; 100 by default. */
  readonly size?: number | undefined
  /** How long the first event of a batch waits for it to fill; 100 ms by default. */
  readonly waitMs?: number | TemporalDuration | undefined
}

/** The result of `consume` and `consumeBatch`. */
export interface EventConsumer extends QueueWorker {
  /** Whether it is subscribed at some nsqd, and not closing. It suits a health probe. */
  readonly isConnected: boolean
}

/**
 * Returning finishes the events that the handler has not settled itself. In a returned array with
 * an item for each event, an `Error` or a rejection from `Promise.allSettled` fails that event.
 */
export type EventBatchHandler<Data = unknown> = (messages: Message<Data>[]) => unknown

/** Returning finishes the event, and throwing retries it. */
export type EventHandler<Data = unknown> = (message: Message<Data>) => unknown

/**
 * The events that an {@link EventBus} emits about itself. If one has no listener, each distinct text is
 * printed once on standard error; even `error` is never thrown.
 */
export type EventBusEvents = {
  /** A handler has thrown or called `deadLetter()`, or a message does not match the schema. */
  failed: [error: Error, message: Message]
  /** A connection or a request has failed in the background. The bus keeps trying. */
  error: [error: Error]
  /** An option has no effect, or nsqd has a warning about the topic. */
  warning: [text: string]
}
