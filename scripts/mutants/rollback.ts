import type { Mutant } from './mutant.ts'

const SHARDS = 'cluster/dist/src/partitions/shards'
const REPLICATION = 'cluster/dist/src/replication'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `rollback: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/nsqd/test/cluster/${test}.full.test.ts`,
  })
const simulated = caughtBy('simulation/rollback/rollback')

/** One for each rule of docs/dev/replication.md#when-nats-loses-records. */
export const ROLLBACK_MUTANTS: readonly Mutant[] = [
  simulated(
    'notes only the start of a term',
    `${REPLICATION}/term/stream-term.js`,
    'this.#positionFile?.save(number)',
    'void 0',
  ),
  simulated(
    'trusts a history that names its term',
    `${SHARDS}/stranded/verdict.js`,
    'ended[1] >= copy.record',
    'true',
  ),
  simulated('writes no history', `${SHARDS}/shards.js`, 'historyAfter(vacancy)', '[]'),
  simulated(
    'deletes the copy of an earlier release',
    `${SHARDS}/stranded/former-folders.js`,
    'open.length === 0',
    'true',
  ),
  simulated(
    "deletes a standby's copy",
    `${SHARDS}/standby/read-ahead.js`,
    'retire(this.#keeper)',
    'close()',
  ),
  simulated(
    "deletes a standby's copy at a restart",
    `${SHARDS}/stranded/former-folders.js`,
    'followed !== undefined',
    'false',
  ),
  simulated(
    'delivers what the stream still has',
    `${SHARDS}/stranded/comparison.js`,
    'this.start = sequence + 1',
    'void 0',
  ),
  simulated(
    'identifies a message by its number',
    `${SHARDS}/stranded/comparison.js`,
    '!isSameMessage(own, frame)',
    'false',
  ),
]
