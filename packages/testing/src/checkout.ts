// Builds another commit of this repository, to compare it with the working tree.

import { spawnSync } from 'node:child_process'
import { REPOSITORY } from './paths.ts'

/** Runs a program to its end. Its output goes to standard error, so that standard output has only the caller's report. */
export function runStep(cwd: string, program: string, ...args: readonly string[]): void {
  const { status, signal, error } = spawnSync(program, args, { cwd, stdio: ['ignore', 2, 2] })
  if (status === 0) return
  const reason = error?.message ?? `exited with ${status ?? signal}`
  throw new Error(`${[program, ...args].join(' ')}: ${reason}`, { cause: error })
}

/** Returns the hash of the commit that a hash, tag or branch names, or undefined if it names none. */
export function resolveCommit(name: string): string | undefined {
  const args = ['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`]
  const { status, stdout } = spawnSync('git', args, { cwd: REPOSITORY, encoding: 'utf8' })
  return status === 0 ? stdout.trim() : undefined
}

/** Clones a commit into an empty folder. */
export function cloneCommit(commit: string, folder: string): void {
  runStep(REPOSITORY, 'git', 'clone', '--quiet', '--no-checkout', REPOSITORY, folder)
  runStep(folder, 'git', 'checkout', '--quiet', '--detach', commit)
}

/** Installs a clone's dependencies. Its prepare script then builds it. */
export function buildClone(folder: string): void {
  runStep(folder, 'npm', 'ci')
}
