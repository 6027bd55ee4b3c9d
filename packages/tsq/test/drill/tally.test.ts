import assert from 'node:assert/strict'
import { test } from 'node:test'

import { verdict } from '../../src/drill/report.ts'
import { Tally } from '../../src/drill/tally.ts'

const NAMES = ['nsqd-1', 'nsqd-2', 'nsqd-3']

test('only acknowledged messages that were never delivered are missing', () => {
  const tally = new Tally(1_000)
  for (let number = 0; number < 1_000; number++) {
    if (number !== 5) tally.ack(number, number % 3)
    if (number !== 5 && number !== 7) tally.deliver(number)
  }
  tally.deliver(9)
  tally.deliver(9)
  assert.deepEqual(tally.missing(), [7])
  assert.deepEqual(tally.sum(), { acked: 999, delivered: 998, repeated: 2, missing: 1 })
  assert.deepEqual(tally.sum(0), { acked: 334, delivered: 334, repeated: 2, missing: 0 })
  assert.deepEqual(tally.sum(1), { acked: 333, delivered: 332, repeated: 0, missing: 1 })
  const text = verdict(tally, NAMES, 'nsqd-3')
  assert.match(text, /^ +nsqd-2 +333 +332 +0 +1$/m)
  assert.match(text, /^ +nsqd-3 +332 +332 +0 +0$/m)
  assert.match(text, /^ +all +999 +998 +2 +1$/m)
  assert.match(text, /MESSAGES WERE LOST\. Their numbers: 7$/m)
  assert.doesNotMatch(text, /missing 0/)
})

test('an unacknowledged message may still be delivered', () => {
  const tally = new Tally(2)
  tally.deliver(0)
  tally.ack(1, 0)
  tally.deliver(1)
  assert.deepEqual(tally.missing(), [])
  const text = verdict(tally, NAMES, 'nsqd-3')
  assert.match(text, /^missing 0: every acknowledged message/m)
  assert.doesNotMatch(text, /The duplicates/)
})
