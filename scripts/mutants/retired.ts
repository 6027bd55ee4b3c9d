// The rules for retired partitions. See docs/dev/partitions.md#order-across-partitions.

import type { Mutant } from './mutant.ts'

const SHARED = 'broker/dist/src/channel/order/across/shared-keys.js'
const ROUNDS = 'broker/dist/src/channel/order/across/rounds.js'
const CLUSTER = 'cluster/dist/src/partitions'
const REMOVAL = `${CLUSTER}/retired/removal.js`

function mutantsCaughtBy(caughtBy: string) {
  return (name: string, file: string, text: string, replacement: string): Mutant => {
    return { name: `retired: ${name}`, file, text, replacement, caughtBy }
  }
}

const inLog = mutantsCaughtBy('packages/broker/test/channel/order/other-logs.test.ts')
const ordered = mutantsCaughtBy('packages/nsqd/test/cluster/retired/order.full.test.ts')
const grown = mutantsCaughtBy('packages/nsqd/test/cluster/growing/order.full.test.ts')
const removed = mutantsCaughtBy('packages/nsqd/test/cluster/retired/removal.full.test.ts')
const migrated = mutantsCaughtBy(
  'packages/nsqd/test/cluster/simulation/retired/queues.full.test.ts',
)
const simulated = mutantsCaughtBy(
  'packages/nsqd/test/cluster/simulation/retired/retired.full.test.ts',
)

export const RETIRED_MUTANTS: readonly Mutant[] = [
  simulated(
    'lets a delayed job go before older ones of its key',
    SHARED,
    'timeMs <= retiredAtMs + MAX_SKEW_MS',
    'true',
  ),
  simulated(
    'hashes keys with a seed for each partition',
    `${CLUSTER}/retired/key-claims.js`,
    'seed: created >>> 0',
    'seed: from',
  ),
  inLog('gives away a key that is in flight', SHARED, 'index.has(hash)', 'false'),
  ordered(
    'takes a log that cannot tell for free',
    ROUNDS,
    'answers.length < ids.length',
    'answers.length < ids.length && !ids.splice(0)',
  ),
  ordered(
    'frees a key before its checkpoint is stored',
    `${CLUSTER}/retired/key-claims.js`,
    'log.isEphemeral ||',
    'true ||',
  ),
  ordered(
    'stays idle past a due time',
    SHARED,
    'this.#state.times.nextDue - this.#context.clock.now()',
    'Infinity',
  ),
  ordered(
    'gives publishes to a retired partition with a backlog',
    `${CLUSTER}/resizer.js`,
    'Math.max(from, count)',
    'from',
  ),
  ordered(
    'keeps backlogs beside a node of the previous release',
    `${CLUSTER}/resizer.js`,
    "peers.lacking('homes').length === 0",
    'true',
  ),
  inLog('uses an answer after it has yielded', ROUNDS, 'this.#open.delete(sequence);', ''),
  inLog('takes a log that has made a claim for idle', ROUNDS, 'this.#idleUntilMs.delete(id);', ''),
  inLog('lets a retired log skip an idle one', ROUNDS, 'others.retiredAtMs === undefined', 'true'),
  removed('removes a partition with dead letters', REMOVAL, 'isNeeded ? undefined :', ''),
  removed('removes a partition that remembers ids', REMOVAL, 'hasHistory(part) ||', ''),
  removed(
    'leaves a partition drained that has a message',
    REMOVAL,
    'listed.isDrained && with',
    'undefined && with',
  ),
  removed(
    'removes a partition beside an old node',
    REMOVAL,
    "lacking('homes').length > 0",
    "lacking('homes').length < 0",
  ),
  removed(
    'leaves the log of a removed partition after a failover',
    REMOVAL,
    'clock.now() < this.#searchAtMs',
    'true',
  ),
  removed(
    'renumbers a partition that a former count probes',
    `${CLUSTER}/retired/layout-changes.js`,
    '!isDrained && movedAt === undefined',
    'false',
  ),
  removed(
    'goes on probing a drained partition',
    `${CLUSTER}/coordinator/routing.js`,
    'known?.forgetDrained(layout);',
    '',
  ),
  removed(
    'restores a log without its partition',
    'cluster/dist/src/backup/restored-entries.js',
    'added.length > 0',
    'false',
  ),
  migrated('seems idle until a promoted job is chosen', SHARED, 'this.#rounds.announce();', ''),
  migrated(
    'migrates a queue beside an old node',
    `${CLUSTER}/migrations/spread-queues.js`,
    "peers.lacking('homes').length > 0",
    'false',
  ),
  grown(
    "puts a node's own log before a restored one",
    `${CLUSTER}/conversion/conversion.js`,
    'Number(one.source === OWN)',
    'Number(one.source !== OWN)',
  ),
]
