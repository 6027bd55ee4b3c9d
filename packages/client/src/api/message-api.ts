// The calls of `Message`, for the checks of `guard`.

import {
  expecting,
  optionsOf,
  type Parameter,
  type Rule,
  RULES,
  type Signature,
} from '@tsq/protocol/calls'

import { invalidArgument } from './constructors.ts'

const inline = (name: string, parameters: Parameter[], hint?: string): { inline: Signature } => ({
  inline: { name: `message.${name}`, parameters, hint },
})

/** A computed delay may be NaN, which gets the default delay and is reported. */
const DELAY: Rule = [
  RULES.milliseconds[0],
  (value) => Number.isNaN(value) || RULES.milliseconds[1](value),
]
const REQUEUE_OPTIONS = optionsOf(
  { backoff: RULES.boolean, counts: RULES.boolean },
  { 'delay delayMs': 'the delay comes first, in milliseconds' },
)

export const MESSAGE_API = {
  name: 'message',
  methods: {
    text: inline('text', [], 'for another encoding, call message.body.toString(encoding)'),
    json: inline('json', [], 'to validate bodies, give the consumer a schema'),
    finish: inline('finish', [], 'to fail a message, throw, or call requeue() or deadLetter()'),
    touch: inline('touch', [], "it restarts the consumer's msgTimeoutMs"),
    disableAutoResponse: inline('disableAutoResponse', []),
    requeue: inline('requeue', [
      expecting('delayMs', DELAY, { isOptional: true }),
      REQUEUE_OPTIONS,
    ]),
    deadLetter: ['reason'],
    timeUntilTimeoutMs: inline('timeUntilTimeoutMs', [
      expecting('hard', RULES.boolean, { isOptional: true }),
    ]),
    sendLateRequeue: 'internal',
    sendAutoResponse: 'internal',
    timeoutUsed: 'internal',
    runLimitError: 'internal',
    failAtRunLimit: 'internal',
    checkSignal: 'internal',
    writeFin: 'internal',
    hasRunTooLong: 'internal',
    hasWaitedTooLong: 'internal',
    returnUnread: 'internal',
    passOn: 'internal',
    drop: 'internal',
    isLastOf: 'internal',
  },
  lacks: {
    'ack fin': 'call message.finish(), or let the handler return',
    'nack nak retry': 'call message.requeue(delayMs), or let the handler throw',
    'reject term': 'call message.deadLetter(reason)',
    'content value payload': 'read message.body, message.text() or message.json()',
    'type eventType': 'a handler gets the message, so read that field of message.json()',
    properties: 'read message.headers, with the consumer option headers: true',
    'fields redelivered deliveryCount': 'read message.attempts, message.id or message.key',
    timestamp: 'read message.publishedAt',
  },
  invalid: invalidArgument,
} as const
