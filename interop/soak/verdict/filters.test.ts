import assert from 'node:assert/strict'
import { test } from 'node:test'

import { flowPauses } from '../../partitions/limping/verdict/pauses.ts'
import { type FilteredChannel, judgeFiltered, owedKeys } from './filters.ts'
import type { TimedEvent } from './messages.ts'

/** Only the key `a` matches, and `a/0` is older than the channel. */
const HISTORY = ['a/0', 'a/1', 'a/2', 'b/0'].flatMap((id, atMs): TimedEvent[] => [
  { type: 'sent', id, key: id[0]!, node: 'n', atMs },
  { type: 'acknowledged', id, node: 'n', atMs },
])

function channelWith(ids: string): FilteredChannel {
  const deliveries = ids
    .split(' ')
    .map((id, i) => ({ id, key: id[0]!, messageId: id, atMs: 10 + i }))
  return { name: 'c', matches: (key) => key === 'a', fromMs: 0.5, deliveries }
}

for (const [delivered, kinds] of [
  ['a/1 a/2', []],
  ['a/0 a/1 a/2', []],
  ['a/1', ['loss']],
  ['a/1 a/2 b/0', ['unwanted']],
  ['a/2 a/1', ['order']],
  ['a/1 a/2 a/2', ['repeat']],
] as const) {
  test(`a filtered channel that gets ${delivered} is judged: ${kinds.join() || 'right'}`, () => {
    const found = judgeFiltered(channelWith(delivered), HISTORY, [])
    assert.deepEqual([...new Set(found.map(({ kind }) => kind))], kinds)
  })
}

test('a filtered channel waits only for the messages that it must get', () => {
  const client = { name: 'c', reconnectMs: 0 }
  const messages = [0, 1, 2].map((sentMs) => ({
    sentMs,
    acknowledgedMs: sentMs,
    finishedMs: new Map<string, number>(),
  }))
  const keys = ['a', 'b'].map((name) => ({ name, producer: client, messages }))
  const pauses = owedKeys(channelWith('a/1'), keys).flatMap((key) => flowPauses(key, client, 100))
  assert.deepEqual(
    pauses.map(({ netMs }) => netMs),
    [9, 90],
  )
})
