import type { Mutant } from './mutant.ts'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `storage: ${name}`,
    file: `broker/dist/src/${file}.js`,
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const lifecycle = caughtBy('broker/test/crash-states/lifecycle.full')
const crashStates = caughtBy('broker/test/crash-states/crash-states.full')
const powerCuts = caughtBy('broker/test/file-faults/power-cuts.full')
const failedCalls = caughtBy('broker/test/file-faults/failed-calls.full')
const crashedStarts = caughtBy('broker/test/file-faults/crashed-starts.full')
const staged = caughtBy('broker/test/checkpoint/background-syncs')
const largeFolders = caughtBy('broker/test/topic/large-folders.full')
const lostCheckpoint = caughtBy('broker/test/checkpoint/lost-checkpoint')
const duplicates = caughtBy('broker/test/dedupe/duplicates')
const simulation = caughtBy('nsqd/test/simulation/simulation.full')

/** Bugs in the log's files and syncs. Enumerations or random models catch most. */
export const STORAGE_MUTANTS: readonly Mutant[] = [
  duplicates(
    'a retry is acknowledged before its refused original is durable',
    'publishing/intake',
    'this.#refusedOriginals?.check(first, first + 1);',
    ';',
  ),
  duplicates(
    'a refused original is not read back',
    'dedupe/refused-originals',
    '!this.#isIntact(range)',
    'false',
  ),
  lostCheckpoint(
    "a deleted channel's synced checkpoint goes before its unsynced one",
    'log/sync/replaced-files',
    "[NEW, '', ...EARLIER]",
    "[NEW, ...EARLIER, '']",
  ),
  largeFolders(
    'a checkpoint that a start found is replaced without being kept',
    'storage/topic-folder',
    'this.#channelFile(channelOf(file));',
    ';',
  ),
  lifecycle(
    'a deleted topic starts another sync',
    'log/disk/log-writer',
    'this.syncs.close();',
    ';',
  ),
  lifecycle(
    "a deleted topic changes its successor's files",
    'log/topic-files',
    'this.#isRevoked = true;',
    'return;',
  ),
  lifecycle(
    'a failed creation makes the name unusable',
    'storage/topic-folders',
    'this.#files.removeFolder(final);',
    ';',
  ),
  lifecycle(
    'a failed deletion makes the name unusable',
    'storage/topic-folders',
    'this.#renamed.add(folder);',
    ';',
  ),
  lifecycle(
    'skips a sync that comes due during another',
    'log/disk/log-writer',
    'this.#write();\n            this.syncs.due();',
    'this.#write(); if (!this.syncs.isSyncing) this.syncs.due();',
  ),
  lifecycle(
    'acknowledges before the name of a compacted segment is synced',
    'log/disk/segments',
    'this.list.splice(at, 0, result);',
    'this.list.splice(at, 0, Object.assign(result, { isNameSynced: true }));',
  ),
  lifecycle(
    'syncs only the last segment',
    'log/disk/segments',
    'this.list.slice(at)',
    'this.list.slice(-1)',
  ),
  simulation(
    'does not sync what a killed process wrote',
    'log/topic-log',
    'this.#writer?.syncRecovered();',
    ';',
  ),
  simulation(
    'syncs a second late',
    'log/disk/log-writer',
    'options.syncTimeoutMs',
    'options.syncTimeoutMs + 1_000',
  ),
  crashStates('ignores --sync-timeout', 'log/disk/log-writer', 'options.syncTimeoutMs', '60_000'),
  powerCuts(
    'a checkpoint does not wait for the successors of moved messages',
    'part/channel-writer',
    'yield* options.beforeWrite();',
    '',
  ),
  staged(
    'deletes a segment before the successors of its messages are synced',
    'history/log-cleaner',
    'this.#topic.moves.keeps(from, to)',
    'false',
  ),
  powerCuts(
    'replaces the only synced version of a file',
    'log/sync/replaced-files',
    'state.isKept = !isNew && this.#renameIfPresent(file, file + SYNCED);',
    '',
  ),
  powerCuts(
    'a restart infers what a replacement has superseded',
    'dedupe/pending-ids',
    'superseded ?? this.#inferRemoved({ holder }, isReplay)',
    'holder',
  ),
  failedCalls(
    'skips a segment that it cannot read',
    'log/reading/read-failures',
    '(this.#events.isCopy || this.#isGone(segment, error))',
    'true',
  ),
  failedCalls(
    'takes a detached volume for a missing segment',
    'log/reading/read-failures',
    'this.#isGone(segment, error)',
    'isMissing(error)',
  ),
  failedCalls(
    'starts without the ids that it cannot read',
    'dedupe/pending-ids',
    'throw this.error;',
    'this.error = undefined;',
  ),
  crashedStarts(
    'starts without the dead letters that it cannot read',
    'dead/recovery',
    'throw log.readFailure(firstSequence, error);',
    ';',
  ),
  failedCalls(
    "counts as healthy while a topic's folder is not writable",
    'log/disk/disk-health',
    'probeFolder();',
    ';',
  ),
  failedCalls(
    'counts refused publishes as lost',
    'log/readable-log',
    'refused.countIn(from, to)',
    '0',
  ),
  failedCalls(
    'trusts a second sync of moved messages after a failed one',
    'log/sync/range-syncs',
    'this.#rewrite(segment, range);',
    ';',
  ),
  {
    name: "storage: records a stranded copy's progress before its messages are synced",
    file: 'cluster/dist/src/partitions/shards/stranded/republish.js',
    text: 'await own.moves.syncSuccessors(own.log, [first, end]);',
    replacement: ';',
    caughtBy: 'packages/cluster/test/partitions/shards/republish.test.ts',
  },
]
