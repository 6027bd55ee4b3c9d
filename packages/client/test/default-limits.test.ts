// The defaults of docs/reference/limits.md. Other tests reach these timeouts with shorter ones.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { resolveConsumerOptions } from '../src/consumer/consumer-options.ts'
import { resolveProducerOptions } from '../src/producer/producer-options.ts'

test('a producer waits 30 s for a connection, and 30 s for a response', () => {
  const { queueTimeoutMs, responseTimeoutMs } = resolveProducerOptions({})
  assert.deepEqual([queueTimeoutMs, responseTimeoutMs], [30_000, 30_000])
})

test('a closing consumer waits 30 s for its handlers', () => {
  assert.equal(resolveConsumerOptions({}).closeTimeoutMs, 30_000)
})
