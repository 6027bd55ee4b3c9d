import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualTimers } from '@tsq/testing'

import { BodyBudget, FREE_BODY_BYTES } from '../../src/net/body-budget.ts'

const MIB = 1024 * 1024

/** The budget is used up, `a` goes on, and `b` and `c` wait. */
function exhausted() {
  const timers = new ManualTimers()
  const budget = new BodyBudget(MIB, timers)
  const resumed: string[] = []
  const reader = (name: string) => ({ resumeBody: () => void resumed.push(name) })
  const [a, b, c] = [reader('a'), reader('b'), reader('c')]
  assert.equal(budget.received(b, MIB), true)
  const mayRead = [budget.received(a, MIB), budget.received(b, MIB + 1), budget.received(c, MIB)]
  assert.deepEqual(mayRead, [true, false, false])
  const resumedSoFar = async () => (await Promise.resolve(resumed)).join()
  return { timers, budget, a, b, c, reader, resumedSoFar }
}

test('above the budget one body goes on at a time, and small bodies never wait', async () => {
  const { budget, a, b, reader, resumedSoFar } = exhausted()
  assert.equal(budget.received(reader('small'), FREE_BODY_BYTES), true)
  budget.release(a)
  assert.equal(await resumedSoFar(), 'b')
  assert.equal(budget.received(b, 4 * MIB), true)
  budget.release(b)
  assert.equal(await resumedSoFar(), 'b,c')
})

test('a body that arrives keeps its turn, and one that stalls holds up no other', async () => {
  const { timers, budget, a, resumedSoFar } = exhausted()
  budget.received(a, 2 * MIB)
  timers.advance(250)
  assert.equal(await resumedSoFar(), '')
  budget.received(a, 2 * MIB + 10)
  timers.advance(250)
  assert.equal(await resumedSoFar(), 'b')
  timers.advance(250)
  assert.equal(await resumedSoFar(), 'b,c')
})
