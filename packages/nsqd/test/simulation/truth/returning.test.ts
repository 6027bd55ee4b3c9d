import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { NO_RULES, settingsOf } from '../world/settings.ts'
import { Conversation } from './conversation.ts'
import { makeMessage } from './message.ts'
import { Returning } from './returning.ts'
import { Truth } from './truth.ts'

const NODE = 1
const [DEAD, LETTER, RETURNED] = ['0040010000000001', '0040040000000001', '0040010000000002']
const message = makeMessage('1.1', 'orders', 30, {})

function makeTruth(): Truth {
  const rules = { orders: { ...NO_RULES, maxAttempts: 1 }, Mails: NO_RULES }
  const settings = { ...settingsOf(new Random(1)), nodes: 1, promised: 'write', rules } as const
  return new Truth(settings, () => 5_000)
}

function subscribe(truth: Truth): Conversation {
  const conversation = new Conversation(1, NODE)
  const [topic, channel, bytes] = ['orders', 'a', Buffer.of()]
  truth.read(conversation, { name: 'SUB', bytes, topic, channel, msgTimeoutMs: 1_000 })
  truth.read(conversation, { name: 'RDY', bytes, count: 5 })
  return conversation
}

function deliver(truth: Truth, conversation: Conversation, id: string): void {
  truth.delivered(conversation, { id, attempts: 1, timestampNs: 0n, body: message.body })
}

function refuse(truth: Truth, conversation: Conversation, id: string): void {
  truth.read(conversation, { name: 'REQ', bytes: Buffer.of(), id, delayMs: 0 })
  truth.settled(conversation)
}

/** Publishes the message, and fails it until it is dead-lettered. */
function letDie(truth: Truth): Conversation {
  const conversation = subscribe(truth)
  truth.published({ ...message, outcome: 'acknowledged' }, NODE)
  deliver(truth, conversation, DEAD)
  refuse(truth, conversation, DEAD)
  return conversation
}

/** @param epoch the channel's epoch. The dead letter's is 0. */
function returnLetter(truth: Truth, epoch: number): void {
  const letter = { id: LETTER, of: DEAD, epoch: 0, name: message.name }
  const channel = truth.channel('orders', 'a')
  new Returning(truth, channel, epoch, [letter], [RETURNED]).answered({ count: 1, left: 0 })
}

function cutPower(truth: Truth, keeps: boolean): void {
  truth.died(NODE, {
    keeps: () => keeps,
    isPowerCut: true,
    isContested: false,
    sureMs: -Infinity,
    toldMs: -Infinity,
    keepsLetters: true,
  })
}

test('after a power cut, a message and its returned dead letter may both be in flight', () => {
  const truth = makeTruth()
  const before = letDie(truth)
  returnLetter(truth, 0)
  cutPower(truth, false)
  before.end()
  const after = subscribe(truth)
  deliver(truth, after, DEAD)
  deliver(truth, after, RETURNED)
  assert.equal(after.held.size, 2)
  refuse(truth, after, DEAD)
  refuse(truth, after, RETURNED)
  assert.equal(truth.broken, undefined)
})

test('after a power cut has reset the channel, a returned dead letter may replace its original', () => {
  const truth = makeTruth()
  letDie(truth).end()
  cutPower(truth, true)
  const owed = truth.channel('orders', 'a').owed.get(truth.messageOf(DEAD)!)!
  assert.equal(owed.must, true)
  returnLetter(truth, 1)
  assert.equal(owed.must, false)
})
