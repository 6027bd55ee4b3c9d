import type { Body } from '../../body.ts'
import type { Tracing } from '../../otel/hooks.ts'
import { type PublishOptions, TRACE_HEADERS } from '../publish-options.ts'
import type { SendQueue } from '../send-queue.ts'

export type PublishCalls = Pick<
  SendQueue,
  'publish' | 'publishForId' | 'publishMany' | 'publishDeferred'
>

/**
 * Without the option `tracing`, calls go straight to the queue.
 *
 * @param address undefined for a pool.
 */
export function tracedCalls(queue: SendQueue, address: string | undefined): PublishCalls {
  const { tracing } = queue.options
  return tracing === undefined ? queue : withSpans(queue, address, tracing)
}

function withSpans(queue: SendQueue, address: string | undefined, tracing: Tracing): PublishCalls {
  const traced = <R>(
    topic: string,
    bodies: readonly Body[] | undefined,
    options: PublishOptions | undefined,
    send: (options: PublishOptions) => Promise<R>,
  ): Promise<R> =>
    tracing.send({ topic, address, batchSize: bodies?.length }, (headers) => {
      const withTrace = { ...options, [TRACE_HEADERS]: headers }
      return send(withTrace)
    })
  return {
    publish: (topic, body, options) =>
      traced(topic, undefined, options, (all) => queue.publish(topic, body, all)),
    publishForId: (topic, body, options) =>
      traced(topic, undefined, options, (all) => queue.publishForId(topic, body, all)),
    publishMany: (topic, bodies, options) =>
      traced(topic, bodies, options, (all) => queue.publishMany(topic, bodies, all)),
    publishDeferred: (topic, body, delayMs, options) =>
      traced(topic, undefined, options, (all) => queue.publishDeferred(topic, body, delayMs, all)),
  }
}
