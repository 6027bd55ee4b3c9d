// What the client needs of a tracer. It is the only file of this folder that the client itself
// imports.

import { isObject } from '@tsq/protocol'

import { custom } from '../options.ts'

/** @internal */
export interface TracedMessage {
  readonly id: string
  readonly address: string
  readonly headers: Readonly<Record<string, unknown>>
  readonly deadLetterReason?: string | undefined
}

/** @internal */
export interface TracedPublish {
  readonly topic: string
  /** Undefined for a pool, which chooses the nsqd later. */
  readonly address: string | undefined
  /** Undefined for a single message. */
  readonly batchSize: number | undefined
}

/** @internal */
export interface TracedDelivery {
  readonly topic: string
  readonly channel: string
  readonly messages: readonly TracedMessage[]
  readonly isBatch: boolean
}

/**
 * The value of the option `tracing`. Create it with `tracing()` from `@tsq/client/otel` or
 * `tsq/otel`.
 *
 * @category Tracing
 */
export interface Tracing {
  readonly kind: 'tsq tracing'
  /**
   * @param send publishes with these additional headers.
   * @internal
   */
  send<R>(publish: TracedPublish, send: (headers: Record<string, string>) => Promise<R>): Promise<R>
  /**
   * Calls `handle` at once. Returns or throws as it does.
   *
   * @internal
   */
  process(delivery: TracedDelivery, handle: () => unknown): unknown
}

export const tracingOption = custom<Tracing | undefined>({
  default: undefined,
  is: (given) => isObject(given) && given['kind'] === 'tsq tracing',
  kind: 'the result of tracing() from the otel subpath',
})
