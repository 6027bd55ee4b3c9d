import { test } from 'node:test'

import { checkJoinedLogs } from './joined.model.ts'

const RUNS = Number(process.env['TSQ_MODEL_RUNS'] ?? 150)

test('whichever partitions come and go, each channel gets every pending message exactly once', () =>
  checkJoinedLogs(RUNS))
