import { test } from 'node:test'

import { checkAdoptions } from './joined.model.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 150)

test('under any failures and adoptions, each channel gets every pending message exactly once', () =>
  checkAdoptions(RUNS))
