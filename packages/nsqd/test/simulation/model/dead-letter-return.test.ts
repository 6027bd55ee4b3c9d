import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { NO_RULES, settingsOf } from '../system/settings.ts'
import { ConnectionModel } from './connection-model.ts'
import { makeMessage } from './message.ts'
import { DeadLetterReturn } from './dead-letter-return.ts'
import { Model } from './model.ts'

const NODE = 1
const [DEAD, DEAD_LETTER, RETURNED] = ['0040010000000001', '0040040000000001', '0040010000000002']
const message = makeMessage('1.1', 'orders', 30, {})

function makeModel(): Model {
  const rules = { orders: { ...NO_RULES, maxAttempts: 1 }, Mails: NO_RULES }
  const settings = {
    ...settingsOf(new Random(1)),
    expectedAckAfter: 'write',
    rules,
  } as const
  return new Model(settings, () => 5_000)
}

function subscribe(model: Model): ConnectionModel {
  const connectionModel = new ConnectionModel(1, NODE)
  const [topic, channel, bytes] = ['orders', 'a', Buffer.of()]
  model.read(connectionModel, { name: 'SUB', bytes, topic, channel, msgTimeoutMs: 1_000 })
  model.read(connectionModel, { name: 'RDY', bytes, count: 5 })
  return connectionModel
}

function deliver(model: Model, connectionModel: ConnectionModel, id: string): void {
  model.delivered(connectionModel, { id, attempts: 1, timestampNs: 0n, body: message.body })
}

function refuse(model: Model, connectionModel: ConnectionModel, id: string): void {
  model.read(connectionModel, { name: 'REQ', bytes: Buffer.of(), id, delayMs: 0 })
  model.settled(connectionModel)
}

/** Publishes the message, and fails it until it is dead-lettered. */
function deadLetterMessage(model: Model): ConnectionModel {
  const connectionModel = subscribe(model)
  model.published({ ...message, outcome: 'acknowledged' }, NODE)
  deliver(model, connectionModel, DEAD)
  refuse(model, connectionModel, DEAD)
  return connectionModel
}

/** @param epoch the channel's epoch. The dead letter's is 0. */
function returnDeadLetter(model: Model, epoch: number): void {
  const deadLetter = { id: DEAD_LETTER, of: DEAD, epoch: 0, name: message.name }
  const channel = model.channel('orders', 'a')
  new DeadLetterReturn(model, channel, epoch, [deadLetter], [RETURNED]).answered({
    count: 1,
    left: 0,
  })
}

function cutPower(model: Model, keeps: boolean): void {
  model.crashed(NODE, {
    keeps: () => keeps,
    isPowerCut: true,
    durableMs: -Infinity,
    operatorDurableMs: -Infinity,
    keepsDeadLetters: true,
  })
}

test('after a power cut, a message and its returned dead letter may both be in flight', () => {
  const model = makeModel()
  const before = deadLetterMessage(model)
  returnDeadLetter(model, 0)
  cutPower(model, false)
  before.end()
  const after = subscribe(model)
  deliver(model, after, DEAD)
  deliver(model, after, RETURNED)
  assert.equal(after.held.size, 2)
  refuse(model, after, DEAD)
  refuse(model, after, RETURNED)
  assert.equal(model.violation, undefined)
})

test('after a power cut has reset the channel, a returned dead letter may replace its original', () => {
  const model = makeModel()
  deadLetterMessage(model).end()
  cutPower(model, true)
  const tracked = model.channel('orders', 'a').tracked.get(model.messageOf(DEAD)!)!
  assert.equal(tracked.isRequired, true)
  returnDeadLetter(model, 1)
  assert.equal(tracked.isRequired, false)
})
