import assert from 'node:assert/strict'
import { test } from 'node:test'

import { compare } from './accuracy.ts'

test('the events of 50 connections match the counts of the clients and of nsqd', async () => {
  const plan = { messages: 5_000, connections: 50, perSecond: 5_000, seed: 1 }
  const { deliveries, timeouts } = await compare(plan)
  assert.ok(deliveries > 5_000 && timeouts >= 10, `${deliveries} deliveries, ${timeouts} timeouts`)
})
