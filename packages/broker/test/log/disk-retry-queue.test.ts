import assert from 'node:assert/strict'
import { test } from 'node:test'

import { DiskRetryQueue } from '../../src/log/disk/disk-retry-queue.ts'
import { WorkingClock } from '../support/working-clock.ts'

test('failed tasks are retried every ten seconds, however many there are', () => {
  const clock = new WorkingClock()
  clock.costMs = 1
  const leftovers = new DiskRetryQueue(clock)
  let tries = 0
  for (let i = 0; i < 100; i++) {
    leftovers.add(`file ${i}`, () => {
      tries += 1
      throw new Error('read-only')
    })
  }
  clock.advance(12_000)
  assert.equal(tries, 100)
  clock.advance(10_000)
  assert.equal(tries, 200)
})
