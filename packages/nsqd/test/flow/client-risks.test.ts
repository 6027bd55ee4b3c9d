import assert from 'node:assert/strict'
import { test } from 'node:test'

import { monitored } from './support.ts'

function finishedAt(attempts: number, mayDiscard: boolean, settings: object = {}) {
  const node = monitored(settings)
  const consumer = node.broker.consume('c', { mayDiscard })
  node.broker.pub('1')
  for (let i = 1; i < attempts; i++) {
    consumer.requeue(consumer.newest, 0)
    node.broker.run()
  }
  assert.equal(node.status(), '', 'nothing is known before the FIN')
  consumer.finish(consumer.newest)
  return node
}

test('a FIN at the sixth attempt is a notice for an hour, with the option to set', () => {
  const { pass, status } = finishedAt(6, true)
  assert.match(
    status(),
    /^notice CLIENT_GAVE_UP .* 1 message on a.*MaxAttempts = 0.*max_tries=0.*$/,
  )
  pass(3_600)
  assert.equal(status(), '')
})

test('a FIN that cannot be a discard is not reported', () => {
  assert.equal(finishedAt(5, true).status(), '')
  assert.equal(finishedAt(7, true).status(), '')
  assert.equal(finishedAt(6, false).status(), '')
  assert.equal(finishedAt(6, true, { max_reported_attempts: 5 }).status(), '')
})

test('a timeout is reported only if the channel was ordered at the time', () => {
  const { broker, pass, status } = monitored()
  const consumer = broker.consume('c', { msgTimeoutMs: 1_500 })
  const timeOutOnce = (): void => {
    broker.pub('{"k":1}')
    pass(2)
    consumer.finish(consumer.newest)
  }
  timeOutOnce()
  assert.equal(status(), '')
  broker.t.changeSettings({ order_by: 'json:/k' })
  assert.equal(status(), '')
  timeOutOnce()
  assert.match(status(), /^notice ORDER_AT_RISK channel c of t .* 1 message on a.*MaxInFlight.*$/)
})
