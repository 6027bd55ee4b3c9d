// go-nsq, pynsq and nsqjs with no option set.

import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { until } from '@tsq/testing'
import { consumeWithDefaults } from './default-consumer.ts'

void suite('a default consumer', { concurrency: true }, () => {
  for (const library of ['go-nsq', 'pynsq', 'nsqjs']) {
    void test(`handles a key in order, and retries by force_retry: ${library}`, async (t) => {
      const bodies = [1, 2, 3].map((id) => JSON.stringify({ customer: 'a', id }))
      const handled: string[] = []
      const nsqd = await consumeWithDefaults(t, {
        library,
        settings: { order_by: 'json:/customer', retry: '100ms..1s', force_retry: true },
        bodies,
        onDelivery: ({ body, finish, fail }) => (handled.push(body) === 2 ? fail() : finish()),
      })
      if (nsqd === undefined) return
      // The library requests 90 s.
      await until('the last message', () => handled.includes(bodies[2]!), { timeoutMs: 60_000 })
      assert.deepEqual(handled, [bodies[0], bodies[1], bodies[1], bodies[2]])
      const channel = await nsqd.channel('orders', 'billing')
      assert.equal(channel?.clients[0]?.ready_count, 1)
    })
  }
})
