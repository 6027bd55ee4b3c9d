import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'

import { GroupCommit } from '../../../src/replication/stream/group-commit.ts'

function groupCommit() {
  const clock = new ManualClock()
  const timeouts: number[] = []
  const startMs = clock.now()
  return {
    clock,
    timeouts,
    group: new GroupCommit(clock, () => timeouts.push(clock.now() - startMs)),
  }
}

test('a record waits until the acknowledged producers are back', () => {
  const { clock, timeouts, group } = groupCommit()
  group.acknowledged(200, 6)
  assert.equal(group.shouldWait(100), true)
  assert.equal(group.shouldWait(200), false)
  clock.advance(10)
  assert.deepEqual(timeouts, [])
})

test('nothing waits after a pause, or after a very short round trip', () => {
  const { clock, group } = groupCommit()
  group.acknowledged(200, 0.2)
  assert.equal(group.shouldWait(1), false)
  group.acknowledged(200, 6)
  clock.advance(3)
  assert.equal(group.shouldWait(1), false)
})

test('a wait times out within 10 ms, and the next 4 records do not wait', () => {
  const { clock, timeouts, group } = groupCommit()
  group.acknowledged(200, 1_000)
  assert.equal(group.shouldWait(1), true)
  clock.advance(10)
  assert.deepEqual(timeouts, [10])
  const waits = Array.from({ length: 5 }, () => {
    group.acknowledged(200, 6)
    return group.shouldWait(1)
  })
  assert.equal(waits.indexOf(true), 4)
})

test('a record waits longer for nodes that gather many producers', () => {
  const { clock, timeouts, group } = groupCommit()
  group.acknowledged(3, 2, true)
  clock.advance(3)
  assert.equal(group.shouldWait(2), true)
  clock.advance(10)
  assert.deepEqual(timeouts, [6])
})
