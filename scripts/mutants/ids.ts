import { CHANGE_MUTANTS } from './changes.ts'
import type { Mutant } from './mutant.ts'
import { REMOVAL_MUTANTS } from './removals.ts'

const MODEL = 'packages/broker/test/dedupe/jobs.model.test.ts'
const FAILOVER = 'packages/nsqd/test/jobs/failover.full.test.ts'
const PUBLISHES = 'broker/dist/src/dedupe/tracked-publishes.js'

/** Bugs in `track_ids`. */
export const ID_MUTANTS: readonly Mutant[] = [
  {
    name: 'track_ids: delivers a replacement beside the run that it waits for',
    file: PUBLISHES,
    text: 'pending.replacedRuns.find(pending.table.hash)',
    replacement: 'NO_RUNS',
    caughtBy: MODEL,
  },
  {
    name: 'track_ids: delivers a replaced message that was given back unread',
    file: 'broker/dist/src/channel/operations/replaced-runs.js',
    text: 'this.#channel.cancel(run);',
    replacement: ';',
    caughtBy: 'packages/broker/test/dedupe/after-run.full.test.ts',
  },
  {
    name: 'track_ids: drops a replaced run that did not finish',
    file: 'broker/dist/src/channel/responses/retries.js',
    text: 'replacedRuns?.has(sequence) === true',
    replacement: 'false',
    caughtBy: 'packages/broker/test/dedupe/after-run.full.test.ts',
  },
  {
    name: 'track_ids: forgets in a restart that a replacement waits for a lease',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'this.deliverAfter(runs, successor, dueMs);',
    replacement: ';',
    caughtBy: 'packages/broker/test/dedupe/after-run.full.test.ts',
  },
  {
    name: 'track_ids: replaces a running message',
    file: PUBLISHES,
    text: 'earlier > 0 && pending.isRunning(earlier)',
    replacement: 'false',
    caughtBy: MODEL,
  },
  {
    name: 'track_ids: applies a retried replacement again',
    file: 'broker/dist/src/dedupe/publish-decision.js',
    text: 'facts.applied > 0',
    replacement: 'false',
    caughtBy: MODEL,
  },
  {
    name: 'track_ids: drops a message before its successor is synced',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'moves.add(one, successors, range[0], range[1]);',
    replacement: ';',
    caughtBy: 'packages/broker/test/file-faults/power-cuts.full.test.ts',
  },
  {
    name: 'track_ids: forgets a cancellation in a restart',
    file: 'broker/dist/src/dedupe/duplicates.js',
    text: 'this.release(cancelled);',
    replacement: '',
    caughtBy: 'packages/broker/test/dedupe/tracked-ids.full.test.ts',
  },
  {
    name: 'track_ids: delivers a replaced message after a failover',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'this.drop(some, log, [from, next], how);',
    replacement: ';',
    caughtBy: FAILOVER,
  },
  {
    name: 'track_ids: stores a replacement in two partitions after a resize',
    file: 'cluster/dist/src/partitions/forwarding/probes.js',
    text: 'result === NOT_FOUND',
    replacement: 'result !== DUPLICATE',
    caughtBy: FAILOVER,
  },
  ...REMOVAL_MUTANTS,
  ...CHANGE_MUTANTS,
]
