import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { parseAst } from 'vite'

import { findTests } from '../test-runner/suites.ts'
import { isInPackage } from '../workspaces.ts'
import { sourceOf } from './changed.ts'
import { MUTANTS, mutate } from './mutants.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')

test('every mutant still matches the compiled code, and leaves valid syntax', () => {
  for (const mutant of MUTANTS) {
    const code = mutate(ROOT, mutant)
    assert.doesNotThrow(() => parseAst(code), mutant.name)
  }
})

test("every mutant names a package's test that .ci/run runs", () => {
  const tests = findTests(ROOT)
    .filter(({ suite, source }) => suite !== 'release' && isInPackage(source))
    .map(({ source }) => source)
  const others = MUTANTS.filter(({ caughtBy }) => !tests.includes(caughtBy))
  assert.deepEqual(others, [])
})

test('every mutant has a source file, by which --since selects it', () => {
  assert.deepEqual(
    MUTANTS.map(sourceOf).filter((file) => !existsSync(path.join(ROOT, file))),
    [],
  )
})

test('mutants have distinct names, by which a run is resumed', () => {
  assert.equal(new Set(MUTANTS.map(({ name }) => name)).size, MUTANTS.length)
})
