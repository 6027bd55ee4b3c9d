import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type Delivery, type Source, unexplainedRepeats } from './repeats.ts'

const LOGGED_MS = new Date(2026, 0, 2, 3, 4, 5).getTime()
const QUIET: Source = { log: '', isDisconnected: false }

function logging(text: string, isDisconnected = false): Source {
  return {
    log: `[nsqd] 2026/01/02 03:04:05.000000 WARNING: REPLICATION: ${text}\n`,
    isDisconnected,
  }
}

function delivery(id: string, source: number, others: Partial<Delivery> = {}): Delivery {
  return { id, source, key: 0, shard: 1, storedMs: LOGGED_MS - 1, ...others }
}

const twice = (others?: Partial<Delivery>): Delivery[] => [
  delivery('a', 0, others),
  delivery('a', 1, others),
]

test('a completed handover explains no repeat', () => {
  const sources = [logging('handing shard 1 over to b:4151'), QUIET]
  assert.deepEqual(unexplainedRepeats([delivery('a', 0), delivery('b', 1)], sources), [])
  assert.deepEqual(unexplainedRepeats(twice(), sources), ['a'])
})

for (const text of [
  'no longer leading shard 1: another node has taken over',
  'NATS has not acknowledged the last checkpoints of shard 1, so its next leader may deliver finished messages again',
]) {
  test(`"${text}" explains one repeat of that shard's earlier messages`, () => {
    const sources = [logging(text), QUIET]
    assert.deepEqual(unexplainedRepeats(twice(), sources), [])
    assert.deepEqual(unexplainedRepeats([...twice(), delivery('a', 1)], sources), ['a'])
    assert.deepEqual(unexplainedRepeats(twice({ shard: 11 }), sources), ['a'])
    assert.deepEqual(unexplainedRepeats(twice({ storedMs: LOGGED_MS + 1 }), sources), ['a'])
  })
}

test("a slow node explains a repeat of each key's last message on the connection that it has closed", () => {
  const text =
    'much slower than the other nodes: leaving the shards and the consumers of partitioned topics to them'
  const slow = logging(text, true)
  assert.deepEqual(unexplainedRepeats(twice(), [slow, QUIET]), [])
  assert.deepEqual(unexplainedRepeats([...twice(), delivery('b', 0)], [slow, QUIET]), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [QUIET, QUIET, slow]), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [logging(text), QUIET]), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [{ log: '', isDisconnected: true }, QUIET]), ['a'])
})
