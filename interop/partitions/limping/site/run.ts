import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

const TIMEOUT_MS = 60_000

/** Runs a program to its end, and returns its output. @throws unless it exits with 0. */
export async function run(...[program = '', ...args]: readonly string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { timeout: TIMEOUT_MS })
  return stdout.trim()
}
