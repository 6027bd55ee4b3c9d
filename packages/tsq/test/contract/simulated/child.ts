// A simulation replaces the global timers and sockets, so tests run it in a process of its own.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'

import { V8_FLAGS } from '../../support/v8-flags.ts'
import type { Answer } from '../answers.ts'
import type { Script } from '../script.ts'

function outputOf(file: string, args: readonly string[]): Promise<string> {
  const program = fileURLToPath(new URL(file, import.meta.url))
  return new Promise((resolve) => {
    execFile(process.execPath, [...V8_FLAGS, program, ...args], (_, stdout, stderr) =>
      resolve(stdout + stderr),
    )
  })
}

export async function askOracleInChild(scripts: readonly Script[]): Promise<Answer[][]> {
  const output = await outputOf('oracle-main.js', [JSON.stringify(scripts)])
  assert.match(output, /^\[/)
  return JSON.parse(output) as Answer[][]
}

/** Takes the arguments of `main.js`. */
export async function expectNoDifference(...args: (string | number)[]): Promise<void> {
  assert.match(await outputOf('../main.js', args.map(String)), /^[1-9]\d* scripts, 0 differed\n$/)
}
