import assert from 'node:assert/strict'
import { test } from 'node:test'

import { overload } from '../../src/producer/pending.ts'
import { resolvePoolOptions } from '../../src/producer/pool-options.ts'

test('100,000 messages and 256 MiB are pending per nsqd', () => {
  const limits = resolvePoolOptions({})
  const publish = { messages: 1, bodyBytes: 1 } as never
  for (const nodes of [1, 3]) {
    const codeAt = (messages: number, bytes: number) =>
      overload({ messages, bytes }, publish, limits, nodes, undefined)?.code
    const [messages, bytes] = [nodes * 100_000, nodes * 256 * 2 ** 20]
    assert.equal(codeAt(messages - 1, bytes - 1), undefined)
    assert.equal(codeAt(messages, 0), 'ERR_QUEUE_FULL')
    assert.equal(codeAt(0, bytes), 'ERR_QUEUE_FULL')
  }
})
