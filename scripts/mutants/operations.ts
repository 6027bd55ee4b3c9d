import type { Mutant } from './mutant.ts'

const CLUSTER = 'cluster/dist/src/partitions'

function mutantsCaughtBy(caughtBy: string) {
  return (name: string, file: string, text: string, replacement: string): Mutant => {
    return { name: `operations: ${name}`, file, text, replacement, caughtBy }
  }
}

const resized = mutantsCaughtBy('packages/nsqd/test/cluster/resizer.full.test.ts')
const missing = mutantsCaughtBy('packages/nsqd/test/cluster/missing-partitions.full.test.ts')
const tombstoned = mutantsCaughtBy('packages/nsqd/test/cluster/departure.full.test.ts')
const ambiguous = mutantsCaughtBy('packages/nsqd/test/cluster/ambiguous-deletion.full.test.ts')
const skewed = mutantsCaughtBy('packages/nsqd/test/cluster/clock-differences.full.test.ts')
const timed = mutantsCaughtBy('packages/nsqd/test/cluster/simulation/clocks/clocks.full.test.ts')
const paused = mutantsCaughtBy('packages/nsqd/test/cluster/resize-pause.test.ts')
const seen = mutantsCaughtBy('packages/nsqd/test/cluster/findings.full.test.ts')
const reported = mutantsCaughtBy('packages/nsqd/test/cluster/loss-reports.full.test.ts')
const joined = mutantsCaughtBy('packages/nsqd/test/cluster/ids/numbers.full.test.ts')
const refused = mutantsCaughtBy('packages/nsqd/test/cluster/minimum.full.test.ts')
const missed = mutantsCaughtBy('packages/admin/test/missed-nodes.test.ts')

/** One for each rule that keeps a partitioned topic safe from routine operation. */
export const OPERATION_MUTANTS: readonly Mutant[] = [
  resized(
    'resizes while keyed messages are pending',
    `${CLUSTER}/resizer.js`,
    'const unsettled = unsettledIn(part);',
    'const unsettled = undefined;',
  ),
  resized(
    'resizes during a retry delay',
    `${CLUSTER}/resizer.js`,
    'channel.order.mayHaveKeys',
    'false',
  ),
  resized(
    'resizes without saving a checkpoint',
    `${CLUSTER}/resizer.js`,
    'part.saver.saveChannel(channel);',
    ';',
  ),
  resized(
    'stays paused after an abandoned resize',
    `${CLUSTER}/coordinator/ticker.js`,
    'operations.resizer.resumeAbandoned();',
    '',
  ),
  joined(
    'does not probe the routing from before a migration',
    `${CLUSTER}/forwarding/router.js`,
    '[true, false]',
    '[true]',
  ),
  refused(
    'joins a cluster with a node that is too old',
    `${CLUSTER}/peers/minimum.js`,
    'old.length > 0',
    'false',
  ),
  refused(
    'takes a node that is too old for a peer',
    `${CLUSTER}/peers/peers.js`,
    'isTooOld(status)',
    'false',
  ),
  resized(
    'does not probe former partitions',
    `${CLUSTER}/forwarding/router.js`,
    'this.#probed.length === 0',
    'true',
  ),
  resized(
    'probes only the previous partition count',
    `${CLUSTER}/catalog/changes.js`,
    '...layout.formerCounts, ',
    '',
  ),
  resized(
    'acknowledges after a failed probe',
    `${CLUSTER}/forwarding/probes.js`,
    'senders[index].failed(numbers[index], failure);',
    '',
  ),
  resized(
    'switches layout with a publish pending',
    `${CLUSTER}/forwarding/routed-publisher.js`,
    ' && this.#storedNumber === this.endSequence',
    '',
  ),
  missing(
    'accepts publishes while the catalog is unavailable',
    'broker/dist/src/topic/replicated-topics.js',
    'const cause = this.#broker.replicator',
    'return undefined; const cause = this.#broker.replicator',
  ),
  missing(
    'keeps settings that were changed while NATS was down',
    `${CLUSTER}/catalog/apply.js`,
    ' && entry.layout === undefined))',
    '))',
  ),
  tombstoned(
    'deletes a topic when only one node is tombstoned',
    `${CLUSTER}/departure.js`,
    'nodes.every((address) => Object.hasOwn(',
    'nodes.some((address) => Object.hasOwn(',
  ),
  tombstoned(
    'leaves shards without a leader',
    `${CLUSTER}/departure.js`,
    'peers.others.some(({ isAvailable }) => isAvailable)',
    'true',
  ),
  ambiguous(
    'deletes a topic when nsqlookupd does not respond',
    `${CLUSTER}/plain-delete.js`,
    'if (isRecent && doubt === undefined)',
    'if (isRecent)',
  ),
  ambiguous(
    'deletes a topic when a tombstone is repeated',
    `${CLUSTER}/plain-delete.js`,
    'if (isRecent && wasTombstone)',
    'if (false)',
  ),
  ambiguous(
    'deletes a topic once its tombstone has expired',
    `${CLUSTER}/plain-delete.js`,
    '> REPEAT_MS',
    '> TOMBSTONE_MS',
  ),
  ambiguous(
    'deletes a topic when the last node is tombstoned',
    `${CLUSTER}/departure.js`,
    '!mayBeAlone &&',
    'false &&',
  ),
  skewed(
    'discards what was published without replication',
    `${CLUSTER}/coordinator/coordinator.js`,
    '<= own.followedEnd(part.name)',
    '<= Infinity',
  ),
  timed(
    'stamps messages by a wrong wall clock',
    'cluster/dist/src/time/cluster-clock.js',
    'writeNanoseconds(clusterMs, target);',
    ';',
  ),
  skewed(
    'ends a pause by the wall clock',
    `${CLUSTER}/resizer.js`,
    'leftMs: limitMs - pausedMs',
    'leftMs: untilMs - this.#context.clock.wallMs()',
  ),
  paused(
    'lets a repeated request cancel a later resize',
    `${CLUSTER}/resizer.js`,
    'if (hasApplied(entry, requestId))\n                return false;\n            if (!beginChange(entry, clock.wallMs(), `${requestId}/cancel`))',
    'if (!beginChange(entry, clock.wallMs()))',
  ),
  seen(
    'replaces a lost shard silently',
    `${CLUSTER}/shards/leader/catalog-updates.js`,
    'if (isLost)',
    'if (false)',
  ),
  reported(
    'reports a loss without a lease',
    `${CLUSTER}/shards/leader/catalog-updates.js`,
    '!this.#mandate.isHeld && hasHadLog',
    'false && hasHadLog',
  ),
  missed(
    'reports success for an empty that missed a node',
    'admin/dist/src/api/operations/lifecycle.js',
    'operation.requireAllNodes();',
    ';',
  ),
]
