import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeChecked } from '../../src/json/checked-json.ts'
import { decodeRanges, encodeRanges } from '../../src/storage/stored-removals.ts'
import { decodeState, FRESH_STATE } from '../../src/storage/stored-state.ts'

const STATE = { ...FRESH_STATE, name: 't', epoch: 1 }
const REMOVALS = { omitted: '10 2 3 1', freed: '', unsaved: [{ sequence: 15, channels: ['c'] }] }

test('ranges are stored as distances', () => {
  const ranges = [
    [10, 12],
    [15, 16],
  ] as const
  assert.deepEqual(encodeRanges(ranges), REMOVALS.omitted)
  assert.deepEqual(decodeRanges(REMOVALS.omitted), ranges)
})

test('topic.json is read with and without removals', () => {
  for (const state of [STATE, { ...STATE, removals: REMOVALS }])
    assert.deepEqual(decodeState(encodeChecked(state)), state)
})

test('invalid removals are ignored, and the rest of topic.json is kept', () => {
  for (const change of [{ omitted: '1' }, { freed: '1 -1' }, { freed: 1 }, { unsaved: [null] }]) {
    const content = encodeChecked({ ...STATE, removals: { ...REMOVALS, ...change } })
    assert.deepEqual(decodeState(content), STATE)
  }
})
