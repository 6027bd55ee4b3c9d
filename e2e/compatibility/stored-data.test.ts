// The oldest and the newest fixture of each part open whole. stored-data.release.test.ts opens the others.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { fixturesWith } from './archives/fixture.ts'
import { missingSections } from './parts/checkpoints.ts'
import { testFixtures } from './stored-data.ts'

testFixtures('oldest and newest')

test('the fixtures have every section of a checkpoint', () => {
  using copies = new TempFolder('compatibility')
  const fixtures = fixturesWith('checkpoints')
  for (const fixture of fixtures) fixture.unpack('checkpoints', copies.at(fixture.name))
  assert.deepEqual(
    missingSections(fixtures.map(({ name }) => copies.at(name))),
    [],
    'let parts/checkpoints.ts write and check these, and record that part in a further fixture',
  )
})
