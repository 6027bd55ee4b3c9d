// The calls and events of `Consumer`, for the checks of `guard`.

import { expecting, handlerProblem, optionsOf, RULES } from '@tsq/protocol/calls'

import type { OptionHelp } from '../options.ts'
import { invalidArgument } from './constructors.ts'

const ADDRESS = expecting('address', RULES.string)
const RUN_OPTIONS = optionsOf(
  { signal: RULES.signal },
  {
    'concurrency maxInFlight prefetch prefetchCount':
      'to run several handlers at once, write new Consumer({ maxInFlight })',
    'noAck autoAck autoCommit':
      'a message is finished when its handler resolves; to respond later, call message.disableAutoResponse()',
    'size batchSize': 'call runBatch(handler, { size })',
  },
)
const USE_RUN = 'call consumer.run(handler), which connects and starts the consumer'

export const CONSUMER_API = {
  name: 'consumer',
  methods: {
    run: ['handler', RUN_OPTIONS],
    runBatch: [
      'handler',
      optionsOf({ size: undefined, waitMs: undefined, split: undefined, signal: RULES.signal }),
    ],
    ready: [optionsOf({ timeoutMs: undefined, signal: RULES.signal })],
    pause: [],
    resume: [],
    setMaxInFlight: ['count'],
    setConcurrency: 'internal',
    addNsqd: [ADDRESS],
    removeNsqd: [ADDRESS],
    addLookupd: [ADDRESS],
    removeLookupd: [ADDRESS],
    queryLookupd: [],
    close: [
      optionsOf(
        { except: undefined },
        { 'timeout timeoutMs force': 'write new Consumer({ closeTimeoutMs })' },
      ),
    ],
  },
  rejecting: ['queryLookupd'],
  hints: { pause: 'it lasts until resume()', addNsqd: "write addNsqd('host:port')" },
  events: {
    emits: {
      connect: ['address'],
      disconnect: ['address', 'error'],
      error: ['error'],
      handlerError: ['error', 'message'],
      invalid: ['error', 'message'],
      giveUp: ['message'],
      backoff: ['level', 'durationMs'],
      resume: [],
      close: [],
    },
    advice: {
      'message messages data msg delivery job': USE_RUN,
      'ready connected nsqd_connected': "listen for 'connect', or await consumer.ready()",
      'nsqd_closed not_ready disconnected': "listen for 'disconnect'",
      'failed fail processing_error': "listen for 'handlerError'",
      discard: "listen for 'giveUp'",
      'closed end stopped': "listen for 'close'",
    },
  },
  lacks: {
    'connect start subscribe consume listen process work': USE_RUN,
    'disconnect stop cancel': 'call close()',
    'ack nack': 'call message.finish() or message.requeue(), or let the handler return or throw',
    prefetch: 'call setMaxInFlight(count)',
    unpause: 'call resume()',
  },
  invalid: invalidArgument,
} as const

export const BATCH_HELP: OptionHelp = {
  others: ['signal'],
  advice: {
    'batchSize max maxMessages count': 'write size',
    'timeout timeoutMs linger lingerMs': 'write waitMs',
    'concurrency maxInFlight': 'give it to new Consumer()',
  },
}

/**
 * @param argument what the handler gets.
 * @throws {ArgumentError} `ERR_ARGUMENT`.
 */
export function checkHandler(method: string, argument: string, handler: unknown): void {
  const problem =
    typeof handler === 'function'
      ? handlerProblem(`consumer.${method}`, argument, handler as () => unknown)
      : `handler must be a function, and the handler comes first: ${method}(handler, options)`
  if (problem !== undefined) throw invalidArgument(problem)
}
