import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  nextResignation,
  refusalAfter,
  type Resignation,
} from '../../../src/partitions/shards/standby/resignations.ts'

const MINUTE_MS = 60_000

test('a node that keeps giving a shard up waits longer each time, up to an hour', () => {
  let nowMs = 0
  let last: Resignation | undefined
  const minutesAfter = (writer: string) => {
    const startMs = nowMs
    last = nextResignation(last, writer, 'EIO', nowMs)
    assert.equal(refusalAfter(last, 'another term', nowMs), undefined)
    while (refusalAfter(last, writer, nowMs) === 'EIO') nowMs += MINUTE_MS
    return (nowMs - startMs) / MINUTE_MS
  }
  assert.deepEqual('aaaaaaaabb'.split('').map(minutesAfter), [1, 2, 4, 8, 16, 32, 60, 60, 1, 2])
  nowMs += 60 * MINUTE_MS
  assert.equal(minutesAfter('b'), 1)
})
