// A simulation replaces the global timers and sockets, so tests run it in a process of its own.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'

import type { Answer } from '../answers.ts'
import type { Script } from '../script.ts'
import { moduleFile } from '@tsq/testing'

function outputOf(file: string, args: readonly string[]): Promise<string> {
  const program = moduleFile(import.meta, file)
  return new Promise((resolve) => {
    execFile(process.execPath, [program, ...args], (_, stdout, stderr) => resolve(stdout + stderr))
  })
}

export async function askOracleInChild(scripts: readonly Script[]): Promise<Answer[][]> {
  const output = await outputOf('oracle-main', [JSON.stringify(scripts)])
  assert.match(output, /^\[/)
  return JSON.parse(output) as Answer[][]
}

/** Takes the arguments of `main.js`. */
export async function expectNoDifference(...args: (string | number)[]): Promise<void> {
  assert.match(await outputOf('../main', args.map(String)), /^[1-9]\d* scripts, 0 differed\n$/)
}
