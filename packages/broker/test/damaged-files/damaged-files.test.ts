import { test } from 'node:test'

import { Random, SEED } from '@tsq/testing'

import { check, flipBit, truncate, truncationCount } from './damages.ts'
import { DamageFixture, LARGE_SEGMENTS } from './damage-fixture.ts'

test('one flipped bit or truncation in each file loses only the damaged data', () => {
  const fixture = new DamageFixture(LARGE_SEGMENTS)
  const random = new Random(SEED)
  for (const file of fixture.names) {
    check(fixture, flipBit(fixture, file, random))
    check(fixture, truncate(fixture, file, random.between(1, truncationCount(fixture, file))))
  }
})
