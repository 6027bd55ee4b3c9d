import { describe, test } from 'node:test'

import { Random } from '@tsq/testing'

import { check, cut, cutsOf, flip } from './damages.ts'
import { LARGE_SEGMENTS, DamageFixture } from './damage-fixture.ts'

const FLIPS = 20
const CUTS = 20

describe('a damaged file loses only the damaged data, and the loss is logged', () => {
  const fixture = new DamageFixture(LARGE_SEGMENTS)
  for (const file of fixture.names) {
    test(file, () => {
      const random = new Random(1)
      for (let i = 0; i < FLIPS; i++) check(fixture, flip(fixture, file, random))
      const most = cutsOf(fixture, file)
      for (let i = 0; i < CUTS; i++) check(fixture, cut(fixture, file, random.between(1, most)))
    })
  }
})
