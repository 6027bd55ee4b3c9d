import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'

import { moduleFile, SEED } from '@tsq/testing'

const MAIN = moduleFile(import.meta, 'main')

/** A simulation replaces the global timers and catches uncaught exceptions, so it cannot share a process with the test runner. */
export function simulate(defaultCount: number, ...kind: string[]): Promise<void> {
  const count = Number(process.env['TSQ_SCENARIOS'] ?? defaultCount)
  return simulateSeeds((SEED - 1) * count + 1, count, ...kind)
}

export async function simulateSeeds(
  first: number,
  count: number,
  ...kind: string[]
): Promise<void> {
  const output = await new Promise<string>((resolve) => {
    const args = [MAIN, `${first}`, `${count}`, ...kind]
    execFile(process.execPath, args, (_, stdout, stderr) => resolve(stdout + stderr))
  })
  assert.match(output, /^\d+ scenarios, [1-9]\d* messages acknowledged, none failed\n$/)
}
