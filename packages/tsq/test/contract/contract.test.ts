import assert from 'node:assert/strict'
import path from 'node:path'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'

import { REPOSITORY, SEED } from '@tsq/testing'

import { DIFFERENCES } from './differences.ts'
import { expectNoDifference } from './simulated/child.ts'

const PAGE = path.join(REPOSITORY, 'docs/reference/state.md')

void test('the manual lists exactly the intended differences', () => {
  const section = readFileSync(PAGE, 'utf8').split('## Differences between setups')[1]!
  const lines = section.split('\n#')[0]!.match(/^\|.*/gm)!
  const rows = lines.slice(2).map((line) => line.split(/ *\| */).slice(1, -1))
  assert.deepEqual(
    rows,
    DIFFERENCES.map(({ where, what }) => [where, what]),
  )
})

void test('a node that restarts answers a script as an undisturbed one does', () =>
  expectNoDifference(SEED, 1, 'restarting'))
