// The calls and events of nsqjs's classes, for the checks of `guard`. nsqjs ignores what it does not
// know, so a mistake here gets a warning, and only what nsqjs refuses is refused.

import { expecting, optionsOf, RULES, type Signature } from '@tsq/protocol/calls'

import type { ConnectionConfigOptions, ReaderConnectionConfigOptions } from './options.ts'

const invalid = (text: string): Error => new Error(text)
const OPTIONAL = { isOptional: true }
const CALLBACK = expecting('callback', RULES.function, OPTIONAL)
const TOPIC = expecting('topic', RULES.string)
const HOST = expecting('host', RULES.string)
const PORT = expecting('port', [
  'a port number',
  (value) => ['number', 'string'].includes(typeof value) && /^\d+$/.test(String(value)),
])

/** `options.ts` checks the values of those that have no rule here. */
const CONNECTION_OPTIONS = {
  authSecret: undefined,
  clientId: undefined,
  deflate: undefined,
  deflateLevel: undefined,
  heartbeatInterval: undefined,
  idleTimeout: undefined,
  messageTimeout: undefined,
  outputBufferSize: undefined,
  outputBufferTimeout: undefined,
  sampleRate: undefined,
  snappy: undefined,
  tls: undefined,
  tlsVerification: undefined,
  key: undefined,
  cert: undefined,
  ca: undefined,
} satisfies Record<keyof ConnectionConfigOptions, unknown>

const READER_OPTIONS = {
  ...CONNECTION_OPTIONS,
  lookupdHTTPAddresses: undefined,
  nsqdTCPAddresses: undefined,
  lookupdPollInterval: undefined,
  lookupdPollJitter: undefined,
  lowRdyTimeout: RULES.milliseconds,
  maxAttempts: undefined,
  maxBackoffDuration: undefined,
  maxInFlight: undefined,
  name: ['a string', (value: unknown) => value === null || typeof value === 'string'],
  requeueDelay: undefined,
} as const satisfies Record<keyof ReaderConnectionConfigOptions, unknown>

export const NEW_READER: Signature = {
  name: 'new Reader',
  parameters: [TOPIC, expecting('channel', RULES.string), optionsOf(READER_OPTIONS)],
}

export const NEW_WRITER: Signature = {
  name: 'new Writer',
  parameters: [HOST, PORT, optionsOf(CONNECTION_OPTIONS)],
}

export const READER_API = {
  name: 'reader',
  methods: {
    connect: [],
    close: [],
    pause: [],
    unpause: [],
    isPaused: [],
    queryLookupd: [],
    connectToNSQD: [HOST, PORT],
  },
  events: {
    emits: {
      ready: [],
      not_ready: [],
      message: ['message'],
      discard: ['message'],
      error: ['error'],
      nsqd_connected: ['host', 'port'],
      nsqd_closed: ['host', 'port'],
    },
  },
  isLenient: true,
  invalid,
} as const

export const WRITER_API = {
  name: 'writer',
  methods: {
    connect: [],
    publish: [TOPIC, 'msgs', CALLBACK],
    deferPublish: [TOPIC, 'msg', 'timeMs', CALLBACK],
    close: [],
  },
  hints: { connect: "listen for 'ready'", close: "listen for 'closed'" },
  events: { emits: { ready: [], closed: [], error: ['error'] } },
  isLenient: true,
  invalid,
} as const

export const MESSAGE_API = {
  name: 'message',
  methods: {
    json: [],
    timeUntilTimeout: [expecting('hard', RULES.boolean, OPTIONAL)],
    finish: [],
    requeue: [
      expecting('delay', RULES.milliseconds, OPTIONAL),
      expecting('backoff', RULES.boolean, OPTIONAL),
    ],
    touch: [],
    respond: [
      expecting('type', [
        'Message.FINISH, Message.REQUEUE or Message.TOUCH',
        (value) => value === 0 || value === 1 || value === 2,
      ]),
      'data',
    ],
  },
  events: { emits: { backoff: [], respond: ['type', 'data'] } },
  isLenient: true,
  invalid,
} as const
