// The rules for retired partitions. See docs/dev/partitions.md#order-across-partitions.

import type { Mutant } from './mutant.ts'

const SHARED = 'broker/dist/src/channel/order/across/shared-keys.js'
const ROUNDS = 'broker/dist/src/channel/order/across/rounds.js'
const CLUSTER = 'cluster/dist/src/partitions'

function mutantsCaughtBy(caughtBy: string) {
  return (name: string, file: string, text: string, replacement: string): Mutant => {
    return { name: `retired: ${name}`, file, text, replacement, caughtBy }
  }
}

const inLog = mutantsCaughtBy('packages/broker/test/channel/order/other-logs.test.ts')
const ordered = mutantsCaughtBy('packages/nsqd/test/cluster/retired/order.full.test.ts')
const grown = mutantsCaughtBy('packages/nsqd/test/cluster/growing/order.full.test.ts')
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
  ordered('gives away a key that is in flight', SHARED, 'index.has(hash)', 'false'),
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
  grown(
    "puts a node's own log before an adopted one",
    `${CLUSTER}/conversion/conversion.js`,
    'Number(one.source === OWN)',
    'Number(one.source !== OWN)',
  ),
]
