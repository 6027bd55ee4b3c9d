import assert from 'node:assert/strict'
import { test } from 'node:test'

import { until } from '@tsq/testing'

import type { Message } from '../../src/index.ts'
import { openFixture } from '../client/fixture.ts'

const MINUTE_MS = 60_000

test('findMessage follows a message through every state, in each channel', async () => {
  await using fixture = await openFixture({ newTopicChannels: ['billing', 'mail'] })
  const { admin, broker } = fixture
  const id = (await fixture.producer.publishForId('orders', 'x', { delayMs: MINUTE_MS }))!
  const inChannel = async (index: number) =>
    (await admin.findMessage('orders', id)).channels[index]!
  const reaches = async (state: string, attempts: number | undefined, index = 0) => {
    await until(state, async () => (await inChannel(index)).state === state)
    const found = await inChannel(index)
    assert.equal(found.attempts, attempts, state)
    return found
  }
  const firstDue = Date.parse((await reaches('deferred', 0)).due!)
  await broker.advance(MINUTE_MS)
  await reaches('waiting', 0)

  const held: Message[] = []
  fixture.consumer({ clientId: 'worker', closeTimeoutMs: 0 }).run((message) => {
    message.disableAutoResponse()
    held.push(message)
  })
  await until('the first delivery', () => held.length === 1)
  assert.match((await reaches('in_flight', 1)).client!, /worker/)
  held[0]!.requeue(10 * MINUTE_MS)
  assert.ok(Date.parse((await reaches('deferred', 1)).due!) - firstDue >= 10 * MINUTE_MS - 1)
  await broker.advance(10 * MINUTE_MS)
  await until('the second delivery', () => held.length === 2)
  held[1]!.deadLetter('no such customer')
  await fixture.deadLetters(1)
  const { why, error } = await reaches('dead', 2)
  assert.deepEqual([why, error], ['rejected', 'no such customer'])

  await reaches('waiting', 0, 1)
  const { channels } = await admin.findMessage('orders', id, { channel: 'mail' })
  assert.deepEqual(
    channels.map(({ channel }) => channel),
    ['mail'],
  )
  await assert.rejects(admin.findMessage('orders', id, { channel: 'mial' }), {
    code: 'CHANNEL_NOT_FOUND',
  })
  fixture.consumer({ channel: 'mail' }).run(() => {})
  await reaches('finished_or_removed', undefined, 1)
  await reaches('dead', 2)
})

test('findMessage tells a cancelled message from its neighbours, and says when it knows nothing', async () => {
  await using fixture = await openFixture({ topics: [{ match: 'orders', order_by: 'key' }] })
  const { admin, producer } = fixture
  const ids = await Promise.all(
    [1, 2, 3].map((n) => producer.publishJsonForId('orders', n, { key: 'k' })),
  )
  await admin.cancel('orders', ids[1]!)
  const found = await Promise.all(ids.map((id) => admin.findMessage('orders', id!)))
  assert.deepEqual(
    found.map(({ channels }) => channels[0]!.state),
    ['waiting', 'finished_or_removed', 'waiting'],
  )
  await assert.rejects(admin.findMessage('orders', 'f'.repeat(16)), { code: 'MESSAGE_NOT_FOUND' })
  await assert.rejects(admin.findMessage('orders', '7'), { code: 'INVALID_ARGUMENT' })
})
