import assert from 'node:assert/strict'
import { test } from 'node:test'

import { idPrefix } from '@tsq/protocol'

import {
  deadLetterIdPrefix,
  ownIdPrefix,
  partitionIdPrefix,
  restoredIdPrefix,
  scheduleIdPrefix,
} from '../src/storage/id-ranges.ts'

test('the logs in shards and their dead letters share no prefix, even under one node id', () => {
  const prefixes = Array.from({ length: 2_048 }, (_, i) => [
    partitionIdPrefix(0, i),
    scheduleIdPrefix(0, i / 2_048),
    restoredIdPrefix(0, i / 2_048),
  ]).flat()
  assert.equal(new Set([...prefixes, ...prefixes.map(deadLetterIdPrefix)]).size, 6 * 2_048)
})

test('the ranges are those that released versions have stored', () => {
  assert.equal(ownIdPrefix(7, 16_385), idPrefix(7, 1))
  assert.equal(partitionIdPrefix(7, 0), idPrefix(7, 16_383))
  assert.equal(scheduleIdPrefix(7, 0), idPrefix(7, 12_288))
  assert.equal(restoredIdPrefix(0.5, 1 - 2 ** -32), idPrefix(512, 12_287))
  assert.equal(deadLetterIdPrefix(idPrefix(7, 16_383)), idPrefix(7, 8_191))
})
