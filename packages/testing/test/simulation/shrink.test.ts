import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random, SEED } from '../../src/index.ts'
import { shrink } from '../../src/simulation/index.ts'

const STEPS = Array.from({ length: 70 }, (_, step) => step)

test('exactly the steps that a failure needs remain, in their order', async () => {
  const random = new Random(SEED)
  for (let run = 0; run < 50; run++) {
    const needed = STEPS.filter(() => random.chance(0.05))
    const fails = (steps: readonly number[]) => needed.every((step) => steps.includes(step))
    assert.deepEqual(await shrink(STEPS, fails), needed)
  }
})

test('a step that is needed only together with a removable one is removed too', async () => {
  const shortest = await shrink(
    [0, 1, 2],
    (steps) => steps.includes(1) && (!steps.includes(0) || steps.includes(2)),
  )
  assert.deepEqual(shortest, [1])
})

test('it stops after the given number of tries, with steps that still fail', async () => {
  let tries = 0
  const fails = (steps: readonly number[]) => ++tries > 0 && steps.includes(3)
  const steps = await shrink(STEPS, fails, 3)
  assert.equal(tries, 3)
  assert.ok(steps.includes(3) && steps.length < STEPS.length)
})
