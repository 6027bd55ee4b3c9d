import { describe, test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { check, truncate, truncationCount, flipBit } from './damages.ts'
import { LARGE_SEGMENTS, DamageFixture } from './damage-fixture.ts'

const FLIPS = 20
const TRUNCATIONS = 20

describe('a damaged file loses only the damaged data, and the loss is logged', () => {
  const fixture = new DamageFixture(LARGE_SEGMENTS)
  for (const file of fixture.names) {
    test(file, () => {
      const random = new Random(SEED)
      for (let i = 0; i < FLIPS; i++) check(fixture, flipBit(fixture, file, random))
      const maxBytes = truncationCount(fixture, file)
      for (let i = 0; i < TRUNCATIONS; i++)
        check(fixture, truncate(fixture, file, random.between(1, maxBytes)))
    })
  }
})
