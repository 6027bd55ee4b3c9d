import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Completions, KEPT_COMPLETIONS } from '../../../src/channel/leases/completions.ts'

test('the latest completions are remembered, and older ones forgotten', () => {
  const completions = new Completions()
  const last = 2 * KEPT_COMPLETIONS + 1
  for (let sequence = 1; sequence <= last; sequence++) completions.add(sequence)
  const probes = [KEPT_COMPLETIONS, KEPT_COMPLETIONS + 1, last, last + 1]
  assert.deepEqual(
    probes.map((one) => completions.has(one)),
    [false, true, true, false],
  )
})

test('a range is remembered like its members', () => {
  const completions = new Completions()
  const last = 2 * KEPT_COMPLETIONS + 1
  completions.addRange(1, 10)
  completions.addRange(10, last + 1)
  const probes = [KEPT_COMPLETIONS, KEPT_COMPLETIONS + 1, last, last + 1]
  assert.deepEqual(
    probes.map((one) => completions.has(one)),
    [false, true, true, false],
  )
})
