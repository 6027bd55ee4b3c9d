import type { Mutant } from './mutant.ts'

const CLUSTER = 'cluster/dist/src/partitions'
const STREAM = 'cluster/dist/src/replication/stream'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `partitions: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const leadership = caughtBy('nsqd/test/cluster/shards/leadership.full')
const handover = caughtBy('nsqd/test/cluster/shards/handover.full')
const fullDisk = caughtBy('nsqd/test/cluster/full-disk.full')
const forwarder = caughtBy('nsqd/test/cluster/forwarding/forwarder')
const retransmission = caughtBy('cluster/test/partitions/peers/retransmission')
const fallback = caughtBy('nsqd/test/cluster/direct/fallback.full')
const acrossKeys = caughtBy('nsqd/test/cluster/ids/across-keys.full')
const withinKey = caughtBy('nsqd/test/cluster/ids/within-a-key.full')
const ids = caughtBy('nsqd/test/cluster/simulation/ids/ids.full')
const rolledBack = caughtBy('cluster/test/replication/term/rolled-back')
const queue = caughtBy('tsq/test/queue/partitions.full')
const damaged = caughtBy('cluster/test/replication/reading/damaged-replicas')

/** One for each safety rule of partitioned topics. */
export const PARTITION_MUTANTS: readonly Mutant[] = [
  ids(
    'asks no other partition for an id',
    `${CLUSTER}/forwarding/router.js`,
    'this.#host.tracksIds(this.name)',
    'false',
  ),
  acrossKeys('locks no ids', `${CLUSTER}/shards/id-locks.js`, 'a.request !== b.request', 'false'),
  acrossKeys(
    'does not complete a replacement at its retry',
    `${CLUSTER}/ids/plan.js`,
    'first.applied.includes(holder)',
    'false',
  ),
  withinKey(
    'discards an id if two keys share a partition',
    'broker/dist/src/dedupe/keyed-ids.js',
    'latest < this.#firstSequence',
    'true',
  ),
  rolledBack(
    'appends after a rollback',
    `${STREAM}/owner-check.js`,
    'hasSameWriter(owner.record, this.#claim)',
    'true',
  ),
  queue(
    'empties dead letters without a shard and reports success',
    'admin/dist/src/api/operations/kept-topics.js',
    'missed.length === 0',
    'true',
  ),
  leadership(
    'keeps writing after it is fenced',
    `${STREAM}/fenced-appender.js`,
    'this.#isLost = true;',
    "this.#last = found.number; return 'unknown';",
  ),
  leadership(
    'has two records in flight',
    `${STREAM}/writer.js`,
    'if (this.#writingSinceMs === undefined)\n            void this.#write();',
    'void this.#write();',
  ),
  {
    name: 'partitions: acknowledges a duplicate before its original',
    file: `${CLUSTER}/forwarding/append.js`,
    text: 'if (first < (awaited.get(part) ?? Infinity))',
    replacement: 'if (first >= next && first < (awaited.get(part) ?? Infinity))',
    caughtBy: 'packages/nsqd/test/cluster/partitions.full.test.ts',
  },
  damaged(
    'treats a record as lost when one replica lacks it',
    'cluster/dist/src/replication/reading/record-fetcher.js',
    'await this.#context.replicaStreams.recover(this.#streamName, number)',
    "await this.#context.replicaStreams.recover(this.#streamName, number).then((found) => 'cause' in found ? found : { cause: 'lost', end: number + 1 })",
  ),
  leadership(
    'leads from an incomplete local copy',
    'cluster/dist/src/replication/term/stream-restore.js',
    'readTopics(this.folder, number)',
    'readTopics(this.folder, Math.max(1, number - 3))',
  ),
  leadership(
    'confirms a new channel before the shards have stored it',
    `${CLUSTER}/operations.js`,
    'await Promise.all(shards.map(',
    'await Promise.all([].map(',
  ),
  leadership(
    'does not rebuild the dedupe window',
    'broker/dist/src/mounts/shard-topics.js',
    'yield* part.intake.restoreIds(part.settings.forTopic(), preparedIds?.get(part.epoch));',
    '',
  ),
  leadership(
    'stays leader after dropping the ids of timed-out publishes',
    'broker/dist/src/topic/part.js',
    'this.intake.failed(from, to, syncError);',
    'this.intake.failed(from, to, syncError); return;',
  ),
  leadership(
    'delivers messages before they are replicated',
    'broker/dist/src/topic/part.js',
    'this.fanout.committed(log.countBetween(before, log.committedSequence), deferred);',
    'this.fanout.committed(log.countBetween(before, log.committedSequence), deferred); this.fanout.releaseTo(log.committedSequence); Object.defineProperty(this.fanout, "endSequence", { configurable: true, get: () => log.committedSequence });',
  ),
  leadership(
    'delivers without a lease',
    `${CLUSTER}/shards/shard-leader.js`,
    'this.takesPublishes && this.#mandate.isHeld',
    'this.takesPublishes',
  ),
  handover(
    'hands over without waiting for handlers',
    `${CLUSTER}/shards/moves.js`,
    'led.finishHandlers(this.#stop.graceEndMs,',
    'led.finishHandlers(0,',
  ),
  handover(
    'gives handlers no grace period',
    'broker/dist/src/mounts/running-handlers.js',
    'clock.now() + graceMs',
    'clock.now()',
  ),
  fullDisk(
    'does not spill to memory on a full disk',
    `${CLUSTER}/shards/shard-disk.js`,
    'limitBytes: SPILL_BYTES',
    'limitBytes: -1',
  ),
  {
    name: 'partitions: claims no shard on a full disk',
    file: `${CLUSTER}/shards/shards.js`,
    text: 'return this.#mayClaim && !this.#table',
    replacement: 'return this.isAvailable && !this.#table',
    caughtBy: 'packages/nsqd/test/cluster/full-disk.full.test.ts',
  },
  {
    name: 'partitions: drops the dedupe window on a full disk',
    file: 'broker/dist/src/compaction/disk-pressure.js',
    text: 'topic.cleaner.isNeededForDedupe',
    replacement: 'false',
    caughtBy: 'packages/nsqd/test/cluster/full-disk.full.test.ts',
  },
  leadership(
    'times the lease from the response instead of the request',
    `${STREAM}/writer.js`,
    'this.lastConfirmedMs = this.#writingSinceMs;',
    'this.lastConfirmedMs = now;',
  ),
  forwarder(
    'forwards two batches at once',
    `${CLUSTER}/forwarding/forwarder.js`,
    'if (this.#isSending)\n            return;',
    '',
  ),
  forwarder(
    "keeps forwarding a publisher's messages after one failed",
    `${CLUSTER}/forwarding/forwarder.js`,
    'writer.withdraw(offsets[i]);',
    ';',
  ),
  forwarder(
    'resends a batch of unknown outcome',
    `${CLUSTER}/forwarding/forwarder.js`,
    'if (!(error instanceof NotDelivered))',
    'if (false)',
  ),
  retransmission(
    'appends a retransmitted batch again',
    `${CLUSTER}/peers/retransmission.js`,
    'number <= last.number',
    'number < last.number',
  ),
  {
    name: 'partitions: executes a late copy of an earlier request',
    file: `${CLUSTER}/peers/retransmission.js`,
    text: 'number <= last.number',
    replacement: 'number === last.number',
    caughtBy: 'packages/cluster/test/partitions/peers/retransmission.test.ts',
  },
  fallback(
    'resends a batch whose direct connection broke',
    `${CLUSTER}/peers/requests.js`,
    'return sent ??',
    'return sent?.catch(({ message }) => Promise.reject(new NotDelivered(message))) ??',
  ),
  {
    name: 'partitions: executes a request both directly and through NATS',
    file: `${CLUSTER}/peers/requests.js`,
    text: 'serve((request) => this.#respond(request))',
    replacement:
      "serve((request) => responseOf(() => this.#receive('', request, this.#handlers.get(1))))",
    caughtBy: 'packages/nsqd/test/cluster/direct/fallback.full.test.ts',
  },
  {
    name: 'partitions: keeps the direct connection of a silent node',
    file: `${CLUSTER}/direct/direct-links.js`,
    text: 'if (!this.#isKnown(key))',
    replacement: 'if (false)',
    caughtBy: 'packages/nsqd/test/cluster/direct/fallback.full.test.ts',
  },
  {
    name: 'partitions: accepts a certificate instead of the announced key',
    file: `${CLUSTER}/direct/tls-network.js`,
    text: 'rejectUnauthorized: true',
    replacement: 'rejectUnauthorized: false',
    caughtBy: 'packages/cluster/test/partitions/direct/tls-network.test.ts',
  },
  leadership(
    'redelivers dead-lettered messages after a failover',
    'broker/dist/src/mounts/shard-topics.js',
    'recoverDeadLetters(opened);',
    '',
  ),
  {
    name: 'partitions: purges the dedupe window',
    file: 'broker/dist/src/history/log-cleaner.js',
    text: 'return retention.isOn &&',
    replacement: 'return false &&',
    caughtBy: 'packages/nsqd/test/cluster/partitions.full.test.ts',
  },
  {
    name: 'partitions: leaves a gap in a checkpoint',
    file: 'broker/dist/src/checkpoint/snapshot.js',
    text: 'before.copySequences(all, current.length, from, to);',
    replacement: '',
    caughtBy: 'packages/broker/test/checkpoint/ordered.test.ts',
  },
]
