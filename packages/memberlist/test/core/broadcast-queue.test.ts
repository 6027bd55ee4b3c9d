import assert from 'node:assert/strict'
import { test } from 'node:test'

import { BroadcastQueue } from '../../src/core/spreading/broadcast-queue.ts'

const ALL = 10_000

function take(queue: BroadcastQueue, room: number, limit = 3): string[] {
  return queue.take(room, 255, limit).map((message) => message.toString())
}

void test('the least transmitted message goes first, then the longest that fits, then the newest', () => {
  const queue = new BroadcastQueue(100)
  for (const message of ['aa', 'bbbb', 'cc', 'dddddd']) queue.add(Buffer.from(message))
  assert.deepEqual(take(queue, 12), ['dddddd', 'cc'])
  assert.deepEqual(take(queue, 12), ['bbbb', 'aa'])
  assert.deepEqual(take(queue, ALL), ['dddddd', 'bbbb', 'cc', 'aa'])
  assert.deepEqual(take(queue, ALL), ['dddddd', 'bbbb', 'cc', 'aa'])
  assert.deepEqual(take(queue, ALL), [])
})

void test('a newer message replaces the one with the same name', () => {
  const queue = new BroadcastQueue(100)
  const done: string[] = []
  queue.add(Buffer.from('old'), 'name', () => done.push('old'))
  queue.add(Buffer.from('new'), 'name', () => done.push('new'))
  assert.deepEqual(done, ['old'])
  assert.deepEqual([take(queue, ALL, 2), take(queue, ALL, 2)], [['new'], ['new']])
  assert.deepEqual(done, ['old', 'new'])
  assert.equal(queue.length, 0)
})

void test('a full queue drops the most transmitted message', () => {
  const queue = new BroadcastQueue(3)
  queue.add(Buffer.from('sent'))
  take(queue, ALL)
  for (const message of ['a', 'b', 'c']) queue.add(Buffer.from(message))
  assert.equal(queue.length, 3)
  assert.deepEqual(take(queue, ALL), ['c', 'b', 'a'])
})
