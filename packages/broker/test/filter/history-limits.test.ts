import assert from 'node:assert/strict'
import { test } from 'node:test'

import { FilterHistory } from '../../src/channel/filter/filter-history.ts'
import { filterOf } from '../../src/settings/values/filter.ts'

const FILTER = filterOf('json:/type in a')

test('a channel knows its last 16 filters, and takes older ones to have passed everything', () => {
  const history = new FilterHistory()
  for (let cursor = 1; cursor <= 16; cursor++) history.add(FILTER, cursor)
  assert.equal(history.filterAt(0), FILTER)
  history.add(FILTER, 17)
  assert.deepEqual([history.filterAt(0), history.filterAt(2)], [[], FILTER])
})

test('it knows 1,000 ranges that a narrower filter has skipped', () => {
  const history = new FilterHistory()
  history.add(FILTER, 10_000)
  for (let range = 1; range <= 1_001; range++) history.addRemoved(2 * range)
  assert.deepEqual([history.wasRemoved(2_000), history.wasRemoved(2_002)], [true, false])
})
