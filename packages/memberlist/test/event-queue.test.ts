import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { EventQueue } from '../src/event-queue.ts'

void test('events are never dropped, messages are dropped at the limit, and order is kept', async () => {
  const events = new EventQueue()
  const delivered: number[] = []
  const hasRoom = Array.from({ length: 2_000 }, (_, i) => {
    if (i % 2 === 0) events.add(() => delivered.push(i))
    return i % 2 === 0 || events.addMessage(() => delivered.push(i), 10)
  })
  assert.ok(hasRoom.every(Boolean))
  for (let i = 0; i < 100; i++) events.addMessage(() => delivered.push(2_000 + i), 10)
  assert.ok(!events.addMessage(() => {}, 10))
  while (delivered.length < 2_024) await turn()
  assert.deepEqual(
    delivered,
    delivered.toSorted((a, b) => a - b),
  )
  const half = 32 * 1_024 * 1_024
  const large = [half, half, 1].map((bytes) => events.addMessage(() => {}, bytes))
  assert.deepEqual(large, [true, true, false])
  events.close()
})

void test('slow listeners yield to the event loop, and a large backlog sets isFull', async () => {
  const events = new EventQueue()
  let delivered = 0
  for (let i = 0; i < 3; i++) {
    events.add(() => {
      delivered++
      const endMs = performance.now() + 10
      while (performance.now() < endMs);
    })
  }
  await turn()
  await turn()
  assert.ok(delivered < 3, `${delivered}`)
  assert.equal(events.isFull, false)
  for (let i = 0; i < 16_384; i++) events.add(() => {})
  assert.equal(events.isFull, true)
  while (events.isFull) await turn()
  events.close()
})
