import path from 'node:path'
import { test } from 'node:test'

import { MUTANTS, mutate } from './mutants.ts'

const packages = path.resolve(import.meta.dirname, '../../../packages')

test('every mutant still matches the compiled code', () => {
  for (const mutant of MUTANTS) mutate(packages, mutant)
})
