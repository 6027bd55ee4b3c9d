// One log's side of the order across logs, with the other log's answers under the test's control.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'

import type { KeyAnswer, KeyClaim } from '../../../src/channel/order/across/other-logs.ts'
import { BACKLOG } from '../../../src/channel/order/across/places.ts'
import { finish, orderedBroker, publish, received } from './keyed-broker.ts'

const OTHER = 7

function sharing(retiredAtMs?: number) {
  const broker = orderedBroker()
  const asked: { claims: readonly KeyClaim[]; resolve: (answer: KeyAnswer) => void }[] = []
  broker.t.own.shareKeysWith({
    version: 1,
    seed: 1,
    retiredAtMs,
    ids: [OTHER],
    ask: (_id, _channel, claims) => new Promise((resolve) => asked.push({ claims, resolve })),
  })
  const consumer = broker.consume()
  /** Returns the messages that are delivered once the latest request has this answer. */
  async function answer(idleMs = 0): Promise<string> {
    const { claims, resolve } = asked.at(-1)!
    resolve({ isFree: claims.map(() => true), idleMs })
    await setImmediate()
    return received(broker, consumer)
  }
  /** The other log claims the key that this one has claimed first, for its backlog. */
  function claimFirstKey(): boolean {
    const [hash0, hash1, hash2] = asked[0]!.claims[0]!
    const { order } = broker.c.own
    return order!.answer(OTHER, [[hash0, hash1, hash2, BACKLOG]], true)!.isFree[0]!
  }
  function send(...names: string[]): string {
    publish(broker, ...names)
    broker.advance(1)
    return received(broker, consumer)
  }
  return { broker, consumer, asked, answer, claimFirstKey, send }
}

test('an answer no longer holds once the message has let the other log go first', async () => {
  const { broker, asked, answer, claimFirstKey, send } = sharing()
  assert.equal(send('x1'), '')
  assert.equal(claimFirstKey(), true)
  assert.equal(await answer(60_000), '')
  broker.advance(100)
  assert.equal(asked.length, 2)
  assert.equal(await answer(), 'x1')
  assert.equal(claimFirstKey(), false)
})

test('an idle log is not asked until it makes a claim, which finds the keys in flight', async () => {
  const { consumer, asked, answer, claimFirstKey, send } = sharing()
  send('x1')
  assert.equal(await answer(60_000), 'x1')
  finish(consumer, 'x1')
  assert.equal(send('x2'), 'x2')
  assert.equal(asked.length, 1)
  assert.equal(claimFirstKey(), false)
  assert.equal(send('y1'), '')
  assert.equal(await answer(), 'y1')
})

test("a retired log asks even an idle one, but only once for a key's backlog", async () => {
  const { broker, consumer, asked, answer, send } = sharing(0)
  send('x1', 'x2')
  assert.equal(await answer(60_000), 'x1')
  finish(consumer, 'x1')
  assert.equal(received(broker, consumer), 'x2')
  assert.equal(asked.length, 1)
  assert.equal(send('y1'), '')
  assert.equal(await answer(), 'y1')
})
