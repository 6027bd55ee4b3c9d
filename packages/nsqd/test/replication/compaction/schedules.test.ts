import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

const SCHEDULES = 200

test('whatever happens while a home lets go of its head, the next owner finds what everybody was told', async (t) => {
  // In a process of its own: this runner watches every promise, which makes them much slower.
  const program = path.join(import.meta.dirname, 'schedules.js')
  const { stdout } = await promisify(execFile)(process.execPath, [program, String(SCHEDULES)])
  t.diagnostic(stdout.trim())
  const { copy, failureWhileCopying, damage } = JSON.parse(stdout) as Record<string, number>
  assert.ok(copy! > SCHEDULES / 3 && failureWhileCopying! > SCHEDULES / 30 && damage! > 0)
})
