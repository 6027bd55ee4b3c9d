// Selects the mutants that a change may have let escape.

import { execFileSync } from 'node:child_process'

import { packagePath } from '../workspaces.ts'
import type { Mutant } from './mutant.ts'

export function sourceOf({ file }: Mutant): string {
  return packagePath(file).replace('/dist/', '/').replace(/\.js$/, '.ts')
}

/** Those whose source file or test file differs from the commit's. @throws if git does not know the commit. */
export function changedSince(root: string, commit: string, mutants: readonly Mutant[]): Mutant[] {
  const args = ['diff', '--name-only', '-z', `${commit}^{commit}`, '--']
  const changed = new Set(execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\0'))
  return mutants.filter((mutant) => changed.has(sourceOf(mutant)) || changed.has(mutant.caughtBy))
}
