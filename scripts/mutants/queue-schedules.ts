import type { Mutant } from './mutant.ts'

const LOG = 'broker/dist/src/schedules/log-schedules.js'
const CALLS = 'nsqd/dist/src/jobs/operations/schedules.js'
const MIGRATION = 'nsqd/dist/src/schedules/migrations/declared.js'
const OWED = 'nsqd/dist/src/schedules/queue/owed.js'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `a queue's schedules: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/nsqd/test/schedules/${test}.full.test.ts`,
  })
const oneNode = caughtBy('queue/one-node')
const model = caughtBy('queue/model')
const cluster = caughtBy('queue/cluster')
const migration = caughtBy('declared/migration')

/** One for each safety rule of the schedules in a queue's log. */
export const QUEUE_SCHEDULE_MUTANTS: readonly Mutant[] = [
  oneNode('repeats a run that only its job proves', LOG, 'of unrecorded)', 'of [])'),
  oneNode(
    'lets the log delete a job that proves a run',
    LOG,
    'this.#keep(this.kept.jobs,',
    'this.#keep(new Set(),',
  ),
  oneNode('forgets a call that has changed nothing', CALLS, 'storeReceipt(unchanged, key);', ';'),
  oneNode('lets a delayed removal remove a later schedule', CALLS, '&& !hasSeen(part, call)', ''),
  oneNode('drops a late run when the timing changes', OWED, 'times.length > 0', 'false'),
  oneNode('keeps a late run that the new timing lacks', OWED, 'next(ms - 1) === ms', 'true'),
  oneNode(
    'runs a new timing in the past',
    'nsqd/dist/src/schedules/queue/stored.js',
    'Math.max(afterMs, owed.untilMs)',
    'afterMs',
  ),
  oneNode(
    'lets schedules share the id of their jobs',
    'nsqd/dist/src/schedules/queue/queue-schedules.js',
    '(parsed.id ?? id) !== id',
    'false',
  ),
  model('keeps a change whose write has failed', LOG, 'of undo.toReversed())', 'of [])'),
  model('confirms a change before it is durable', LOG, 'await whenStored(intake, from, to);', ';'),
  cluster(
    'repeats a forwarded run after a failover',
    'nsqd/dist/src/schedules/queue/runner.js',
    'new Date(afterMs).toISOString()',
    'Math.random()',
  ),
  migration(
    'forgets a pause in the move',
    MIGRATION,
    'entry.moving.isPaused || undefined',
    'undefined',
  ),
  migration(
    'runs a named schedule beside its record',
    'nsqd/dist/src/schedules/run.js',
    'context.isHandedOver?.(entry)',
    'false',
  ),
]
