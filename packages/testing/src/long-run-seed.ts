import { resolveCommit } from './checkout.ts'
import { SEED } from './seed.ts'

/**
 * The first seed of a long run. It comes from the commit, so that each commit explores new
 * scenarios and a failure can still be repeated. `TSQ_SEED` overrides it.
 */
export function longRunSeed(): number {
  const commit = process.env['TSQ_SEED'] ? undefined : resolveCommit('HEAD')
  return commit === undefined ? SEED : Number.parseInt(commit.slice(0, 6), 16) + 1
}
