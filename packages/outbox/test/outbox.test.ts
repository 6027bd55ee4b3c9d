import assert from 'node:assert/strict'
import { test } from 'node:test'

import { z } from 'zod'

import { Outbox } from '../src/outbox.ts'

function recorder() {
  const calls: unknown[][] = []
  return { calls, query: async (_text: string, values: unknown[]) => void calls.push(values) }
}

test('an invalid message is refused before any SQL can abort the transaction', async () => {
  const client = recorder()
  const outbox = new Outbox()
  for (const [topic, body, options, expected] of [
    ['a b', 'x', {}, /invalid topic name/],
    ['t', '', {}, /body is empty/],
    ['t', undefined, {}, /body is empty/],
    ['t', 'x', { key: '' }, /##key must be/],
    ['t', 'x', { id: 7 }, /##id must be/],
    ['t', 'x', { key: 'a\0' }, /NUL/],
    ['t', 'x', { headers: { a: 'a\0' } }, /NUL/],
    ['t', 'x', { headers: { a: '🙂'.slice(0, 1) } }, /surrogate/],
    ['t', 'x', { delayMs: -1 }, /delayMs/],
    ['t', 'x', { ttlMs: 0.5 }, /##ttl must be/],
    ['t', 'x', { delay: 5 }, /unknown option "delay"/],
    ['t', 'x', { headers: { '##key': 'k' } }, /reserved/],
  ] as const) {
    await assert.rejects(outbox.publish(client, topic, body, options as never), expected)
  }
  await assert.rejects(outbox.publish({ ...client, idleCount: 0 } as never, 't', 'x'), /Pool/)
  assert.deepEqual(client.calls, [])
  assert.throws(() => new Outbox({ table: 'a"; DROP TABLE b' }), /invalid table/)
})

test('text with NUL is stored as bytes, and bodies are typed by topic', async () => {
  const client = recorder()
  const outbox = new Outbox<{ notes: string }>()
  await outbox.publish(client, 'notes', 'a\0', { headers: { a: '\\u0000🙂' } })
  // @ts-expect-error -- not the topic's type
  await outbox.publish(client, 'notes', { a: 1 })
  assert.deepEqual(
    client.calls.map((values) => values.slice(1, 3)),
    [
      [null, Buffer.from('a\0')],
      ['{"a":1}', null],
    ],
  )
})

test('publishJson validates with the schema of the topic before any SQL runs', async () => {
  const client = recorder()
  const orders = { topic: 'orders', schema: z.object({ cents: z.number().int() }) }
  const outbox = new Outbox()
  await assert.rejects(outbox.publishJson(client, orders, { cents: 0.5 }), /orders: cents: /)
  await outbox.publishJson(client, orders, { cents: 5 })
  assert.deepEqual(
    client.calls.map((values) => values.slice(0, 2)),
    [['orders', '{"cents":5}']],
  )
})

test('a body above maxMessageBytes is refused before any SQL runs', async () => {
  let statements = 0
  const client = { query: () => Promise.resolve(statements++) }
  const large = 'x'.repeat(2 ** 20 + 1)
  await assert.rejects(new Outbox().publish(client, 't', large), /maxMessageBytes/)
  assert.equal(statements, 0)
  await new Outbox({ maxMessageBytes: 2 ** 21 }).publish(client, 't', large)
  assert.equal(statements, 1)
})
