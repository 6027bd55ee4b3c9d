import { test } from 'node:test'

import { checkModel } from './check.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 150)

test('topics and channels behave like a simple model', () => checkModel(RUNS))
