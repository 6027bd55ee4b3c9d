import assert from 'node:assert/strict'
import { test } from 'node:test'

import { type Delivery, hasTooManyRepeats, type Source, unexplainedRepeats } from './repeats.ts'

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

test("a lost term explains one repeat of that shard's earlier messages", () => {
  const sources = [logging('any text code=term_lost shard=1'), QUIET]
  assert.deepEqual(unexplainedRepeats(twice(), sources), [])
  assert.deepEqual(unexplainedRepeats([...twice(), delivery('a', 1)], sources), ['a'])
  assert.deepEqual(unexplainedRepeats(twice({ shard: 11 }), sources), ['a'])
  assert.deepEqual(unexplainedRepeats(twice({ storedMs: LOGGED_MS + 1 }), sources), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [logging('no longer leading shard 1'), QUIET]), [
    'a',
  ])
})

test('no log explains more repeats than a tenth of the messages', () => {
  const once = Array.from({ length: 100 }, (_, i) => delivery(String(i), 0))
  assert.equal(hasTooManyRepeats([...once, ...once.slice(0, 10)]), false)
  assert.equal(hasTooManyRepeats([...once, ...once.slice(0, 11)]), true)
})

test("a slow node explains a repeat of each key's last message on the connection that it has closed", () => {
  const text = 'any text code=consumers_turned_away'
  const slow = logging(text, true)
  assert.deepEqual(unexplainedRepeats(twice(), [slow, QUIET]), [])
  assert.deepEqual(unexplainedRepeats([...twice(), delivery('b', 0)], [slow, QUIET]), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [QUIET, QUIET, slow]), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [logging(text), QUIET]), ['a'])
  assert.deepEqual(unexplainedRepeats(twice(), [{ log: '', isDisconnected: true }, QUIET]), ['a'])
})
