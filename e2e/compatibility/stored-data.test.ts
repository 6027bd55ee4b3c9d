// The oldest and the newest fixture of each part open whole. stored-data.release.test.ts opens the others.

import assert from 'node:assert/strict'
import { existsSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { missingSections } from './parts/checkpoints.ts'
import { FIXTURES } from './scenario.ts'
import { testFixtures } from './stored-data.ts'

testFixtures('oldest and newest')

test('the fixtures have every section of a checkpoint', () => {
  const folders = readdirSync(FIXTURES).map((name) => path.join(FIXTURES, name, 'checkpoints'))
  assert.deepEqual(
    missingSections(folders.filter((folder) => existsSync(folder))),
    [],
    'let parts/checkpoints.ts write and check these, and record that part in a further fixture',
  )
})
