import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

import { SEED } from '@tsq/testing'

const SCENARIOS = Number(process.env['TSQ_SCENARIOS'] ?? 200)
const MAIN = fileURLToPath(new URL('main.js', import.meta.url))

// It replaces the global timers and catches uncaught exceptions, so it cannot share a process with the test runner.
void test('the client keeps its invariants against real brokers', async () => {
  const first = (SEED - 1) * SCENARIOS + 1
  const output = await new Promise<string>((resolve) => {
    execFile(process.execPath, [MAIN, `${first}`, `${SCENARIOS}`], (_, stdout, stderr) =>
      resolve(stdout + stderr),
    )
  })
  assert.match(output, /^\d+ scenarios, [1-9]\d* messages acknowledged, none failed\n$/)
})
