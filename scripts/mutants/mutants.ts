import { ATTEMPT_MUTANTS } from './attempts.ts'
import { readFileSync } from 'node:fs'
import path from 'node:path'

import { packagePath } from '../workspaces.ts'
import { BACKUP_MUTANTS } from './backups.ts'
import { CHANNEL_MUTANTS } from './channel.ts'
import { CHECKPOINT_MUTANTS } from './checkpoints.ts'
import { CHILDREN_MUTANTS } from './children.ts'
import { CLIENT_MUTANTS } from './client.ts'
import { COMMAND_MUTANTS } from './commands.ts'
import { COMPACTION_MUTANTS } from './compaction.ts'
import { FAILOVER_MUTANTS } from './failover.ts'
import { FILE_FAULT_MUTANTS } from './file-faults.ts'
import { HANDOVER_MUTANTS } from './handovers.ts'
import { HTTP_MUTANTS } from './http.ts'
import { ID_MUTANTS } from './ids.ts'
import { LEASE_MUTANTS } from './leases.ts'
import { LIMIT_MUTANTS } from './limits.ts'
import { LIMPING_MUTANTS } from './limping.ts'
import type { Mutant } from './mutant.ts'
import { NODE_STREAM_MUTANTS } from './node-streams.ts'
import { NUMBERED_BATCH_MUTANTS } from './numbered-batches.ts'
import { OPERATION_MUTANTS } from './operations.ts'
import { PADDING_MUTANTS } from './padding.ts'
import { PARTITION_MUTANTS } from './partitions.ts'
import { QUEUE_MUTANTS } from './queue.ts'
import { SETUP_MUTANTS } from './setups.ts'
import { RECEIVE_MUTANTS } from './receive.ts'
import { RECORD_MUTANTS } from './records.ts'
import { REMOTE_DELIVERY_MUTANTS } from './remote-delivery.ts'
import { FEEDS_MUTANTS } from './feeds.ts'
import { REPLAY_MUTANTS } from './replay.ts'
import { RESULT_MUTANTS } from './results.ts'
import { RETIRED_MUTANTS } from './retired.ts'
import { ROLLBACK_MUTANTS } from './rollback.ts'
import { QUEUE_SCHEDULE_MUTANTS } from './queue-schedules.ts'
import { SCHEDULE_MUTANTS } from './schedules.ts'
import { SETTING_MUTANTS } from './settings.ts'
import { STORAGE_MUTANTS } from './storage.ts'
import { TRUST_MUTANTS } from './trust.ts'
import { CONFIRMATION_MUTANTS } from './confirmations.ts'
import { CONVERSION_MUTANTS } from './conversions.ts'

const SIMULATION = 'packages/nsqd/test/simulation/simulation.full.test.ts'
const OPERATOR_ACTIONS = 'packages/cluster/test/replication/operator-actions.full.test.ts'
const SCORES_OVER_TIME = 'companions/feeds/test/rank/time.test.ts'
const RANKED_PAGES = 'companions/feeds/test/rank/pages.full.test.ts'

export const MUTANTS: readonly Mutant[] = [
  ...CHILDREN_MUTANTS,
  ...CLIENT_MUTANTS,
  ...ATTEMPT_MUTANTS,
  ...QUEUE_MUTANTS,
  ...SETUP_MUTANTS,
  ...CONFIRMATION_MUTANTS,
  ...CONVERSION_MUTANTS,
  ...NODE_STREAM_MUTANTS,
  ...HTTP_MUTANTS,
  ...REPLAY_MUTANTS,
  ...FEEDS_MUTANTS,
  ...PARTITION_MUTANTS,
  ...RETIRED_MUTANTS,
  ...REMOTE_DELIVERY_MUTANTS,
  ...FAILOVER_MUTANTS,
  ...HANDOVER_MUTANTS,
  ...LIMPING_MUTANTS,
  ...TRUST_MUTANTS,
  ...ROLLBACK_MUTANTS,
  ...SCHEDULE_MUTANTS,
  ...QUEUE_SCHEDULE_MUTANTS,
  ...BACKUP_MUTANTS,
  ...OPERATION_MUTANTS,
  ...COMMAND_MUTANTS,
  ...CHECKPOINT_MUTANTS,
  ...COMPACTION_MUTANTS,
  ...CHANNEL_MUTANTS,
  ...ID_MUTANTS,
  ...NUMBERED_BATCH_MUTANTS,
  ...LEASE_MUTANTS,
  ...RECEIVE_MUTANTS,
  ...RESULT_MUTANTS,
  ...LIMIT_MUTANTS,
  ...SETTING_MUTANTS,
  ...RECORD_MUTANTS,
  ...PADDING_MUTANTS,
  ...STORAGE_MUTANTS,
  ...FILE_FAULT_MUTANTS,
  {
    name: 'does not check the CRC of a batch',
    file: 'broker/dist/src/log/batch.js',
    text: 'if (crc32c(source.subarray(offset + CHECKED_OFFSET, framesEnd)) !== header.crc)',
    replacement: 'if (false)',
    caughtBy: 'packages/broker/test/damaged-files/damaged-files.full.test.ts',
  },
  {
    name: 'sends OK before the write',
    file: 'broker/dist/src/publishing/appender.js',
    text: 'if (to <= this.#topic.log.ackedSequence)',
    replacement: 'if (true)',
    caughtBy: SIMULATION,
  },
  {
    name: 'omits due times from checkpoints',
    file: 'broker/dist/src/checkpoint/format/plain.js',
    text: 'this.#specials.uint64(dueMs);',
    replacement: 'this.#specials.uint64(0);',
    caughtBy: SIMULATION,
  },
  {
    name: 'does not requeue in-flight messages on disconnect',
    file: 'broker/dist/src/channel/channel-log.js',
    text: 'this.#requeueFrom(subscriber, inFlight === 1, isInterrupted);',
    replacement: '',
    caughtBy: SIMULATION,
  },
  {
    name: 'delivers deferred messages early',
    file: 'broker/dist/src/channel/time/due-times.js',
    text: 'deadline = dueMs - offsetMs',
    replacement: 'deadline = dueMs - offsetMs - 100',
    caughtBy: SIMULATION,
  },
  {
    name: 'delivers headers as part of the body',
    file: 'broker/dist/src/log/batch.js',
    text: '(hasHeaders ? BATCH_HEADERS : 0)',
    replacement: '0',
    caughtBy: SIMULATION,
  },
  {
    name: 'accepts publishes while a channel is full',
    file: 'broker/dist/src/publishing/appender.js',
    text: 'refuseWhenFull(this.#topic);',
    replacement: ';',
    caughtBy: SIMULATION,
  },
  {
    name: 'delivers expired messages',
    file: 'broker/dist/src/channel/delivery/expiry.js',
    text: '> ttlMs &&',
    replacement: '> ttlMs + 5_000 &&',
    caughtBy: SIMULATION,
  },
  {
    name: 'does not restore the dedupe window on restart',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'restoreIds(this.#duplicates, log, {',
    replacement: 'void (this.#duplicates, log, {',
    caughtBy: SIMULATION,
  },
  {
    name: 'does not persist a seek',
    file: 'broker/dist/src/topic/part/channels.js',
    text: 'part.saver.saveMoved(channel);',
    replacement: ';',
    caughtBy: SIMULATION,
  },
  {
    name: 'stores a dead letter twice',
    file: 'broker/dist/src/channel/dead/dead-letters.js',
    text: "if (outcome === 'pending')",
    replacement: 'if (false)',
    caughtBy: SIMULATION,
  },
  {
    name: 'redelivers dead-lettered messages after a crash',
    file: 'broker/dist/src/dead/recovery.js',
    text: 'channel.admin.settleDeadLettered(deadLettered.filter((one) => topic.log.exists(one)))',
    replacement: 'false',
    caughtBy: SIMULATION,
  },
  {
    name: "delivers a key's messages concurrently despite order_by",
    file: 'broker/dist/src/channel/order/index/ordered-keys.js',
    text: 'this.firstOf(id) === 0',
    replacement: 'true',
    caughtBy: SIMULATION,
  },
  {
    name: 'exceeds max_per_key',
    file: 'broker/dist/src/channel/order/index/lanes.js',
    text: 'inFlight >= this.#policy.maxInFlight',
    replacement: 'inFlight > this.#policy.maxInFlight',
    caughtBy: 'packages/broker/test/settings-model/settings-model.full.test.ts',
  },
  {
    name: 'ignores in-flight counts when it schedules keys',
    file: 'broker/dist/src/channel/order/index/lanes.js',
    text: 'this.#ready.list(id, inFlight,',
    replacement: 'this.#ready.list(id, 0,',
    caughtBy: 'packages/broker/test/settings-model/settings-model.full.test.ts',
  },
  {
    name: 'ignores the messages that are in flight when ordering begins',
    file: 'broker/dist/src/channel/order/index/key-index.js',
    text: 'this.#busyKeys.has(this.orderKeyOf(sequence))',
    replacement: 'false',
    caughtBy: 'packages/broker/test/channel/order/rebuilding.test.ts',
  },
  {
    name: 'acknowledges a cancellation before it is persisted',
    file: 'broker/dist/src/topic/part/confirming.js',
    text: 'checkpoints.onceDurable(resolve)',
    replacement: 'resolve()',
    caughtBy: SIMULATION,
  },
  {
    name: 'does not remove dead letters after returning them',
    file: 'broker/dist/src/dead/dead-letter-queue.js',
    text: 'await this.#run(takeInSteps(stored, true));',
    replacement: '',
    caughtBy: SIMULATION,
  },
  {
    name: 'lets two nodes own one stream',
    file: 'cluster/dist/src/replication/stream/fenced-appender.js',
    text: 'if (found.number !== expected || !isSameRecord(found.record, record))',
    replacement: 'if (false)',
    caughtBy: 'packages/cluster/test/replication/stream/fenced-appender.full.test.ts',
  },
  {
    name: 'drops unreplicated messages on takeover',
    file: 'cluster/dist/src/replication/stream/coverage.js',
    text: 'isContinuous ? topic.end() : covered.end',
    replacement: 'topic.end()',
    caughtBy: OPERATOR_ACTIONS,
  },
  {
    name: 'drops imported topics on takeover',
    file: 'cluster/dist/src/replication/stream/coverage.js',
    text: 'coverage.topics.get(epoch);',
    replacement: 'coverage.topics.get(epoch) ?? { end: topic.end(), channels: new Map() };',
    caughtBy: OPERATOR_ACTIONS,
  },
  {
    name: 'drops a local replay on takeover',
    file: 'cluster/dist/src/replication/stream/coverage.js',
    text: 'streamIndex.missing(topic, topicIndex.end).length === 0',
    replacement: 'true',
    caughtBy: OPERATOR_ACTIONS,
  },
  {
    name: 'resumes its stream although its data is an old backup',
    file: 'cluster/dist/src/migrations/node-streams/divergence.js',
    text: 'hasData && term > this.#term',
    replacement: 'false',
    caughtBy: OPERATOR_ACTIONS,
  },
  {
    name: "lets a copied data path take over a live node's stream",
    file: 'cluster/dist/src/replication/term/liveness.js',
    text: 'now.ownerRecord.key === owner.key',
    replacement: 'false',
    caughtBy: OPERATOR_ACTIONS,
  },
  {
    name: 'discards messages that its stream has lost',
    file: 'cluster/dist/src/migrations/node-streams/leaving.js',
    text: 'hasLostSince(state, streamName, last)',
    replacement: 'false',
    caughtBy: OPERATOR_ACTIONS,
  },
  {
    name: 'feeds: answers a probe while a command is requeued',
    file: 'feeds/dist/src/queue/probes.js',
    text: 'entry.expiresMs = this.#nowMs() + EXPIRY_MS',
    replacement: 'this.#entries.delete(at)',
    caughtBy: 'companions/feeds/test/model/requests.test.ts',
  },
  {
    name: 'feeds: ranks by stale field values',
    file: 'feeds/dist/src/rank/timelines.js',
    text: 'this.columns.update(id, JSON.parse(text));',
    replacement: ';',
    caughtBy: SCORES_OVER_TIME,
  },
  {
    name: 'feeds: reuses cached scores after a field changed',
    file: 'feeds/dist/src/rank/window.js',
    text: '!this.#cache.isChanged(this.#columns, slots, known.changes)',
    replacement: 'true',
    caughtBy: SCORES_OVER_TIME,
  },
  {
    name: "feeds: ranks at the current time instead of the first page's",
    file: 'feeds/dist/src/rank/ranked-feeds.js',
    text: 'now: rankedAt / 1_000, external: variables',
    replacement: 'now: this.#options.nowMs() / 1_000, external: variables',
    caughtBy: RANKED_PAGES,
  },
  {
    name: 'feeds: computes a decay term from the wall clock',
    file: 'feeds/dist/src/rank/decay.js',
    text: 'exponential(out[i], factor)',
    replacement:
      'exponential(beyondOffset(x[i & xMask], Date.now() / 1_000, side, offset), factor)',
    caughtBy: SCORES_OVER_TIME,
  },
  {
    name: 'feeds: breaks score ties oldest first',
    file: 'feeds/dist/src/rank/order.js',
    text: '|| left - right',
    replacement: '|| right - left',
    caughtBy: RANKED_PAGES,
  },
  {
    name: 'feeds: skips tied scores at a page boundary',
    file: 'feeds/dist/src/rank/ranked-feeds.js',
    text: '(difference === 0 && entries[row].id < last.id)',
    replacement: 'false',
    caughtBy: RANKED_PAGES,
  },
]

/** Returns the mutated file. @throws unless the search text occurs exactly once. */
export function mutate(root: string, { name, file, text, replacement }: Mutant): string {
  const parts = readFileSync(path.join(root, packagePath(file)), 'utf8').split(text)
  if (parts.length === 2) return parts.join(replacement)
  throw new Error(`mutant "${name}": ${file} has ${parts.length - 1} matches, not 1, for ${text}`)
}
