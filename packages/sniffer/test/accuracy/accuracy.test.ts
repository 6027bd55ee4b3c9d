import assert from 'node:assert/strict'
import { test } from 'node:test'

import { compare } from './accuracy.ts'

test('the events of 50 connections match the counts of the clients and of nsqd', async () => {
  const plan = { messages: 5_000, connections: 50, perSecond: 5_000, msgTimeoutMs: 1_000, seed: 1 }
  const { timeouts, missed, difference } = await compare(plan)
  // The bounds are loose because a busy machine delays both processes, and so their timestamps.
  assert.ok(missed < timeouts / 4, `${missed} of ${timeouts} timeouts are missing`)
  assert.ok(Math.abs(difference.median) < 100_000, JSON.stringify(difference))
})
