// `tsq/memberlist`: gossip membership, compatible with HashiCorp's memberlist. That package imports
// no other, so the checks of its calls are added here.

import type { EventEmitter } from 'node:events'

import { Keyring, Memberlist, MemberlistError } from '@tsq/memberlist'
import { expecting, guard, optionsOf, type Rule, RULES } from '@tsq/protocol/calls'

export * from '@tsq/memberlist'

const invalid = (text: string): Error => new MemberlistError('ERR_ARGUMENT', text)
const UINT8_ARRAY: Rule = ['a Uint8Array', (value) => ArrayBuffer.isView(value)]
const BYTES = expecting('bytes', UINT8_ARRAY)
const KEY = expecting('key', UINT8_ARRAY)
const MEMBER = expecting('member', [
  'a member or its name',
  (value) => typeof ((value as { name?: unknown } | null)?.name ?? value) === 'string',
])
const STATE = expecting('state', [
  'an object with the functions local and merge',
  (value) => ['local', 'merge'].every((name) => typeof Object(value)[name] === 'function'),
])
const TIMEOUT = optionsOf({ timeoutMs: RULES.milliseconds })

guard<Memberlist, EventEmitter>(Memberlist.prototype, {
  name: 'memberlist',
  methods: {
    members: [optionsOf({ gone: RULES.boolean })],
    member: [expecting('name', RULES.string)],
    join: [
      expecting('targets', [
        'a list of addresses',
        (value) => Array.isArray(value) && value.every((one) => typeof one === 'string'),
      ]),
    ],
    broadcast: [BYTES, optionsOf({ replaces: RULES.string })],
    broadcastOnce: [BYTES],
    sendBestEffort: [MEMBER, BYTES],
    sendReliable: [MEMBER, BYTES],
    shareState: [STATE],
    updateMeta: [TIMEOUT],
    ping: [MEMBER],
    leave: [TIMEOUT],
    stats: [],
    close: [],
  },
  rejecting: ['close'],
  events: {
    emits: {
      join: ['member'],
      leave: ['member', 'reason'],
      update: ['member'],
      conflict: ['member', 'other'],
      health: ['score'],
      ping: ['member', 'roundTripMs', 'payload'],
      message: ['bytes', 'from', 'kind'],
      warn: ['text', 'code'],
    },
  },
  invalid,
})

guard<Keyring, unknown>(Keyring.prototype, {
  name: 'keyring',
  methods: { add: [KEY], use: [KEY], remove: [KEY] },
  invalid,
})
