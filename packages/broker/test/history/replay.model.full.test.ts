import { test } from 'node:test'

import { checkSeeks } from './replay.model.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 300)

test('after any seek a channel gets everything from that position on, and nothing earlier', () =>
  checkSeeks(RUNS))
