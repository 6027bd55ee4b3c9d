import type { Mutant } from './mutant.ts'

const BROKER = 'packages/broker/test/dedupe/numbered-batches.full.test.ts'
const CLUSTER = 'packages/nsqd/test/cluster/ids/numbered-batches.full.test.ts'
const RESENDS = 'packages/tsq/test/client/resends.test.ts'
const KILLS = 'packages/tsq/test/client/resends.full.test.ts'
const DUPLICATES = 'broker/dist/src/dedupe/duplicates.js'
const STORED = 'broker/dist/src/dedupe/numbered-batch.js'
const OWN_IDS = 'client/dist/src/producer/own-ids.js'
const PUBLISH = 'client/dist/src/producer/publish.js'
const PIPELINE = 'client/dist/src/producer/pipeline.js'

/** Bugs in the batches that name one id for all their messages. */
export const NUMBERED_BATCH_MUTANTS: readonly Mutant[] = [
  {
    name: 'numbered batch: stores the resend of a later message again',
    file: DUPLICATES,
    text: 'return ids.followerAt(index);',
    replacement: 'return 0;',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: stores a batch that arrives after the resend of a later message',
    file: DUPLICATES,
    text: 'ids.find(batchKey, 0, MARK_BYTES, nowMs) > 0',
    replacement: 'false',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: stores a batch that arrives after the resend of its first message',
    file: DUPLICATES,
    text: 'return ids.find(batchKey, 0, batchKey.length, nowMs) === 0;',
    replacement: 'return true;',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: ignores a stated dedupe_by',
    file: DUPLICATES,
    text: "dedupeBy === 'id' && trackIds !== true",
    replacement: 'trackIds !== true',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: drops the resend of a message that has failed',
    file: 'broker/dist/src/dedupe/published-ids.js',
    text: 'this.#hashes[index * HASH_WORDS + 3] = 0;',
    replacement: ';',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: forgets the later messages in a restart',
    file: 'broker/dist/src/dedupe/restore-ids.js',
    text: 'firstSequence < (duplicates.restoredBatch?.endSequence ?? 0)',
    replacement: 'false',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: counts the messages after a batch as its own',
    file: STORED,
    text: 'sequence < this.endSequence',
    replacement: 'true',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: counts a message of another time as its own',
    file: STORED,
    text: 'readUint32(frames, at + TIMESTAMP_OFFSET + 4) === this.#timestampLow',
    replacement: 'true',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: forgets the later messages with headers in a restart',
    file: 'broker/dist/src/dedupe/restore-ids.js',
    text: 'duplicates.restoredBatch?.has(sequence, frames, at) !== true',
    replacement: 'true',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: trusts a header that was passed on',
    file: STORED,
    text: 'Number(first) !== sequence',
    replacement: 'false',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: is refused halfway by max_tracked_ids',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'this.tracked?.checkRoom(count);',
    replacement: ';',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: forwards the messages of a partitioned topic without their ids',
    file: 'cluster/dist/src/partitions/forwarding/routed-publisher.js',
    text: 'this.publishWithHeaders(message, 0, end, delayMs);',
    replacement: 'this.publish(message, 48, end, 0);',
    caughtBy: CLUSTER,
  },
  {
    name: 'numbered batch: sends a message again under the id of another',
    file: PUBLISH,
    text: 'this.firstNumber = index;',
    replacement: ';',
    caughtBy: KILLS,
  },
  {
    name: 'numbered batch: sends a message again to another node',
    file: PUBLISH,
    text: 'this.batchId !== undefined || this.series',
    replacement: 'this.series',
    caughtBy: RESENDS,
  },
  {
    name: 'numbered batch: fails the publishes that shared a command with a refused one',
    file: PIPELINE,
    text: 'Array.isArray(command) && this.#batcher === undefined',
    replacement: 'false',
    caughtBy: RESENDS,
  },
  {
    name: 'numbered batch: joins a publish to the batch of another topic',
    file: PIPELINE,
    text: 'topicOf(last) !== publish.topic',
    replacement: 'false',
    caughtBy: RESENDS,
  },
  {
    name: 'numbered batch: stores a message whose id in the body is known',
    file: DUPLICATES,
    text: 'this.#ids.findStaged(position, this.#checkedMs) === 0',
    replacement: 'this.#ids.findStaged(position, this.#checkedMs) >= 0',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: does not record the ids in the bodies',
    file: DUPLICATES,
    text: 'ids.add(next + i, this.#checkedMs);',
    replacement: ';',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: keeps the ids in the bodies of a refused batch',
    file: DUPLICATES,
    text: 'this.forget(next, Infinity);',
    replacement: ';',
    caughtBy: BROKER,
  },
  {
    name: 'numbered batch: drops the messages from the first without an id in the body',
    file: 'broker/dist/src/publishing/intake.js',
    text: 'stored === count',
    replacement: 'true',
    caughtBy: BROKER,
  },
  {
    name: 'own ids: gives the next publish the ids of a batch again',
    file: OWN_IDS,
    text: 'counter += holder.messages;',
    replacement: 'counter += 1;',
    caughtBy: RESENDS,
  },
  {
    name: 'own ids: gives a resend new ids',
    file: PUBLISH,
    text: 'else if (this.series === undefined)',
    replacement: 'else',
    caughtBy: RESENDS,
  },
  {
    name: 'own ids: sends the delay of an earlier publish',
    file: OWN_IDS,
    text: 'delayMs !== this.#delayMs',
    replacement: 'this.#delayMs === undefined',
    caughtBy: RESENDS,
  },
  {
    name: 'own ids: adds an id to a message that has no room for it',
    file: PUBLISH,
    text: 'limits.maxMessageBytes - addedBytes',
    replacement: 'limits.maxMessageBytes',
    caughtBy: RESENDS,
  },
]
