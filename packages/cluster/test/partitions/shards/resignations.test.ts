import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Resignations } from '../../../src/partitions/shards/resignations.ts'

const MINUTE_MS = 60_000

test('a node that keeps giving a shard up waits longer each time, up to an hour', () => {
  let nowMs = 0
  const resignations = new Resignations({ now: () => nowMs })
  const minutesAfter = (writer: string) => {
    const startMs = nowMs
    resignations.add(3, writer, 'EIO')
    assert.equal(resignations.refusal(4, writer), undefined)
    assert.equal(resignations.refusal(3, 'another term'), undefined)
    while (resignations.refusal(3, writer) === 'EIO') nowMs += MINUTE_MS
    return (nowMs - startMs) / MINUTE_MS
  }
  assert.deepEqual('aaaaaaaabb'.split('').map(minutesAfter), [1, 2, 4, 8, 16, 32, 60, 60, 1, 2])
  nowMs += 60 * MINUTE_MS
  assert.equal(minutesAfter('b'), 1)
})
