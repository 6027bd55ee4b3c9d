import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { SEED } from '@tsq/testing'

const SCHEDULES = 200

test('in random schedules of compaction and failures, the next owner finds everything that was acknowledged', async (t) => {
  // In a child process, because the test runner tracks every promise, which is much slower.
  const program = path.join(import.meta.dirname, 'schedules.js')
  const { stdout } = await promisify(execFile)(process.execPath, [
    program,
    String(SCHEDULES),
    String(SEED),
  ])
  t.diagnostic(stdout.trim())
  const { copy, failureWhileCopying, damage } = JSON.parse(stdout) as Record<string, number>
  assert.ok(copy! > SCHEDULES / 3 && failureWhileCopying! > SCHEDULES / 30 && damage! > 0)
})
