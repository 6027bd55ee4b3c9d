import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Random } from '@tsq/testing'

import { drawSteps } from './draw.ts'

const KINDS = [
  /^(link|network|disk|process|names|machine):/,
  /^application:/,
  /^(short|long|stalls):/,
  /^libraries:/,
  /^loss:/,
  /^clock:/,
  /^second:/,
  /^outage:/,
]

test('a run has every kind of fault, however slow its steps are', () => {
  for (let seed = 1; seed <= 20; seed++) {
    const steps = [...drawSteps(new Random(seed), () => false)]
    const missing = KINDS.filter((kind) => !steps.some((step) => kind.test(step)))
    assert.deepEqual(missing, [], `seed ${seed}`)
  }
})
