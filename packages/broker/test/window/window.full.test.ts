import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { BrokenInvariant } from '../../src/base/assert.ts'
import { WAITING } from '../../src/window/cells.ts'
import { Window } from '../../src/window/window.ts'
import { commands, Model } from './window-model.ts'

const starts = fc.constantFrom(1, 63, 64, 1_000, 2 ** 32 - 40, 2 ** 40 - 40)

test('Window behaves like a map of unsettled messages, near its minimum ring size', async () => {
  await fc.assert(
    fc.property(starts, commands(70), (start, all) => {
      fc.modelRun(() => ({ model: new Model(start), real: new Window(start) }), all)
    }),
    { numRuns: 300 },
  )
})

test('Window behaves like a map of unsettled messages, at larger spans', async () => {
  await fc.assert(
    fc.property(starts, commands(1_500), (start, all) => {
      fc.modelRun(() => ({ model: new Model(start), real: new Window(start) }), all)
    }),
    { numRuns: 40 },
  )
})

test('stragglers are still found after the ring moves on', () => {
  const window = new Window(1)
  window.deliverFresh(1, 1, 0, 10)
  for (let i = 0; i < 1_000; i++) {
    window.deliverFresh(50, 2, 5, 20)
    for (let k = 0; k < 50; k++) window.settle(window.cursor - 50 + k)
  }
  assert.ok(window.cursor - window.floor <= 64, 'the ring did not grow')
  assert.equal(window.stragglers.count, 1)
  assert.equal(window.hasUnsettledIn(1, 2), true)
  assert.equal(window.hasUnsettledIn(2, window.floor), false)
  assert.equal(window.finish(1, 2), 'not owned')
  assert.equal(window.finish(1, 1), 'done')
  assert.equal(window.unsettled, 0)
})

test('a full ring of maximum size evicts its oldest messages to the stragglers', () => {
  const window = new Window(1)
  const count = (1 << 17) + 3_000
  for (let done = 0; done < count; done += 1_000) window.deliverFresh(1_000, 1, 0, 10)
  assert.equal(window.unsettled, window.cursor - 1)
  assert.ok(window.stragglers.count > 0)
  for (let sequence = 1; sequence < window.cursor; sequence++) {
    assert.equal(window.finish(sequence, 1), 'done')
  }
  assert.equal(window.unsettled, 0)
})

test('attempts stop at the largest number the wire can carry', () => {
  const window = new Window(1)
  window.addStraggler(0, WAITING, 65_534)
  assert.equal(window.redeliver(0, 1, 0, 10), 65_535)
  window.setState(0, WAITING)
  assert.equal(window.redeliver(0, 1, 0, 10), 65_535)
})

test('operations that would corrupt the window throw', () => {
  const window = new Window(1)
  window.deliverFresh(2, 1, 0, 10)
  window.settle(1)
  assert.throws(() => window.settle(1), BrokenInvariant)
  assert.throws(() => window.redeliver(1, 2, 0, 10), BrokenInvariant)
  assert.throws(() => window.redeliver(2, 2, 0, 10), BrokenInvariant, 'another holds it')
  assert.throws(() => window.setState(3, WAITING), BrokenInvariant, 'never delivered')
})
