import assert from 'node:assert/strict'
import { test } from 'node:test'

import * as fc from '@tsq/testing/fast-check'

import { PageMap } from '../../src/window/page-map.ts'

const SPAN = 4_096

/** Neighbors, and pages whose low 32 bits are equal, so that they share a slot. */
const firsts = fc.oneof(
  fc.nat({ max: 200 }).map((n) => n * SPAN),
  fc.nat({ max: 10 }).map((n) => n * 2 ** 32 + SPAN),
  fc.nat({ max: 10 }).map((n) => 2 ** 53 - (n + 1) * SPAN),
)

test('every number of a page finds that page, while others are added and deleted', async () => {
  await fc.assert(
    fc.property(fc.array(firsts, { maxLength: 150, size: 'max' }), (toggled) => {
      const map = new PageMap<number>(SPAN)
      const model = new Set<number>()
      const toggle = (first: number): void => {
        if (model.delete(first)) map.delete(first)
        else map.add(first, first)
        if (map.get(first) !== undefined) model.add(first)
      }
      const check = (): void => {
        for (const first of toggled) {
          const expected = model.has(first) ? first : undefined
          assert.deepEqual([map.get(first), map.get(first + SPAN - 1)], [expected, expected])
        }
      }
      for (const first of toggled) toggle(first)
      const isOdd = (first: number): boolean =>
        toggled.filter((one) => one === first).length % 2 > 0
      assert.deepEqual(model, new Set(toggled.filter(isOdd)))
      check()
      for (const first of [...model].slice(3)) toggle(first)
      check()
    }),
  )
})

test('a number that no message can have finds no page', () => {
  const map = new PageMap<string>(SPAN)
  map.add(0, 'first')
  assert.deepEqual([map.get(-1), map.get(Infinity)], [undefined, undefined])
})
