// The calls and events of `Producer` and `ProducerPool`, for the checks of `guard`.

import {
  type Advice,
  expecting,
  isOptions,
  optionsOf,
  type Parameter,
  RULES,
  type Signature,
  problemsOf,
} from '@tsq/protocol/calls'

import { invalidArgument } from './constructors.ts'

const OPTIONS = expecting('options', ['an object such as { delayMs: 5000 }', isOptions], {
  isOptional: true,
})

const BODY_AS_OPTIONS =
  "the body comes right after the topic, and there is no routing key; put the event's type in the body, where a channel's filter can select by it"

const publishing = (name: string, ...parameters: Parameter[]): { inline: Signature } => ({
  inline: {
    name: `producer.${name}`,
    parameters: ['topic', ...parameters, OPTIONS],
    hint: 'await the promise that it returns',
  },
})

export const PUBLISH_METHODS = {
  publish: publishing('publish', 'body'),
  publishForId: publishing('publishForId', 'body'),
  publishMany: publishing('publishMany', 'bodies'),
  publishDeferred: publishing('publishDeferred', 'body', 'delayMs'),
  publishJson: publishing('publishJson', 'value'),
  publishJsonForId: publishing('publishJsonForId', 'value'),
  publishManyJson: publishing('publishManyJson', 'values'),
} as const

/** Whether a publish certainly has no argument to refuse. Hot: it allocates nothing. */
export function isUsualCall(extraArguments: number, options: unknown): boolean {
  return extraArguments <= 0 && (options === undefined || isOptions(options))
}

/** The rejection of a publish whose arguments do not fit; undefined if they do. */
export function refusalOf(
  method: keyof typeof PUBLISH_METHODS,
  given: IArguments,
): Promise<never> | undefined {
  const problems = problemsOf(PUBLISH_METHODS[method].inline, given)
  if (problems.length === 0) return undefined
  const hasBodyAsOptions = ArrayBuffer.isView(given[2])
  return Promise.reject(invalidArgument(hasBodyAsOptions ? BODY_AS_OPTIONS : problems.join('; ')))
}

export const SIGNAL_OPTION = optionsOf(
  { signal: RULES.signal },
  { 'timeout timeoutMs': 'write signal: AbortSignal.timeout(ms)' },
)

const EVENT_ADVICE: Advice = {
  'ready connected open reconnect': "listen for 'connect'",
  'close closed end disconnected': "listen for 'disconnect', or await close()",
  'ack nack confirm return delivery-report drain':
    'the promise of each publish resolves when nsqd has stored the message',
  'message data': 'receive messages with a Consumer',
}

/** What both classes have. */
export const PRODUCER_API = {
  name: 'producer',
  methods: { ...PUBLISH_METHODS, flush: [], close: [] },
  rejecting: ['connect', 'flush', 'close'],
  hints: { close: 'the option closeTimeoutMs limits its wait' },
  events: {
    emits: { connect: ['address'], disconnect: ['address', 'error'], error: ['error'] },
    advice: EVENT_ADVICE,
    sendsWith: 'publish(topic, body)',
  },
  lacks: {
    'send sendToQueue produce pub': 'call publish(topic, body) or publishJson(topic, value)',
    'sendBatch multiPublish mpub publishBatch': 'call publishMany(topic, bodies)',
    deferPublish: 'call publish(topic, body, { delayMs })',
    'assertQueue assertExchange bindQueue createChannel':
      'a topic is created by its first publish, and a channel by its first consumer or by Admin',
    'disconnect stop quit': 'call close()',
    waitForConfirms: 'await each publish, or call flush()',
  },
  invalid: invalidArgument,
} as const
