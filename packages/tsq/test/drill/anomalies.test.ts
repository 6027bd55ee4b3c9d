import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Anomalies } from '../../src/drill/anomalies.ts'
import { anomalyLines } from '../../src/drill/report.ts'

/** Ten messages of two keys: the even and the odd numbers. */
function afterDelivering(numbers: readonly number[]): Anomalies {
  const anomalies = new Anomalies(10, 2)
  for (const number of numbers) anomalies.deliver(number, `f00000000000000${number}`)
  return anomalies
}

test('keys may overtake each other, and messages may be redelivered', () => {
  const { outOfOrder, storedTwice } = afterDelivering([1, 3, 5, 0, 2, 3, 0, 4, 7, 9, 6, 8, 9])
  assert.deepEqual({ outOfOrder, storedTwice }, { outOfOrder: 0, storedTwice: 0 })
})

test('each message that overtakes an earlier one of its key is out of order', () => {
  assert.equal(afterDelivering([0, 4, 6, 4, 2, 8]).outOfOrder, 2)
})

test('a message with several message ids counts once as stored twice', () => {
  const anomalies = afterDelivering([0, 1])
  anomalies.deliver(0, 'f000000000000001')
  anomalies.deliver(0, 'f000000000000002')
  assert.deepEqual([anomalies.storedTwice, anomalies.outOfOrder], [1, 0])
})

test('the report calls anomalies a failure', () => {
  assert.match(
    anomalyLines(afterDelivering([2, 0])),
    /^stored twice 0: .*\nout of order 1: .*\nTHE TOPIC BROKE/,
  )
  assert.doesNotMatch(anomalyLines(afterDelivering([0, 2])), /BROKE/)
})
