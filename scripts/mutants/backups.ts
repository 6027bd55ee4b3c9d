import type { Mutant } from './mutant.ts'

const BACKUP = 'cluster/dist/src/backup'
const COMPACTION = 'cluster/dist/src/replication/compaction'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `backups: ${name}`,
    file,
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const backup = caughtBy('nsqd/test/cluster-backup/backup.full')
const restore = caughtBy('nsqd/test/cluster-backup/restore.full')
const recreated = caughtBy('nsqd/test/cluster-backup/recreated.full')
const otherTopics = caughtBy('nsqd/test/cluster-backup/other-topics.full')
const snapshots = caughtBy('nsqd/test/cluster-backup/snapshots.full')
const node = caughtBy('nsqd/test/cluster/restored-node.full')
const space = caughtBy('cluster/test/replication/compaction/distributions')

/** One for each safety rule of backups and restores, and for the size of a stream. */
export const BACKUP_MUTANTS: readonly Mutant[] = [
  backup(
    'keeps its first end after a purge',
    `${BACKUP}/shard-follower.js`,
    'isCurrent = false;\n',
    ';\n',
  ),
  backup(
    'ignores a change of the partition count',
    `${BACKUP}/backup.js`,
    'changed === undefined',
    'true',
  ),
  backup('hides lost records', `${BACKUP}/shard-follower.js`, 'this.lost.push(', 'Boolean('),
  backup('skips the checksum', `${BACKUP}/format.js`, 'await reader.end();', ';'),
  restore(
    'replaces a topic by an incomplete backup',
    `${BACKUP}/restore.js`,
    'problems.length === 0 ||',
    'true ||',
  ),
  snapshots(
    'reuses message ids after a snapshot',
    'cluster/dist/src/partitions/shards/stream-instances.js',
    'known === undefined || known.wasServed',
    'true',
  ),
  restore(
    'reuses message ids',
    `${BACKUP}/restored-entries.js`,
    '[shard, newIdPrefix()]',
    '[shard, logs.get(shard).state.idPrefixes[0]]',
  ),
  restore(
    'forgets the ids to deduplicate',
    'broker/dist/src/publishing/intake.js',
    "|| kind === 'partition'",
    '',
  ),
  restore(
    'lets an earlier deletion win',
    `${BACKUP}/restored-logs.js`,
    'catalogVersion: restore.version,',
    '',
  ),
  restore(
    'takes publishes during a restore',
    'cluster/dist/src/partitions/forwarding/router.js',
    '??= unfinishedRestore(entry)',
    '',
  ),
  restore(
    'writes a restored partition again',
    `${BACKUP}/restore.js`,
    "return 'restored';",
    "return 'free';",
  ),
  restore(
    'replaces a topic unasked',
    `${BACKUP}/restore.js`,
    "this.#options.replaces || step === 'skip'",
    'true',
  ),
  restore(
    'runs beside a node that is too old',
    `${BACKUP}/running-nodes.js`,
    'old.length > 0',
    'false',
  ),
  recreated(
    "lets a recreated topic's messages overtake the restored ones",
    'broker/dist/src/channel/order/across/shared-keys.js',
    'others.isLater === true',
    'false',
  ),
  recreated(
    'keeps the new messages from a channel that comes back',
    `${BACKUP}/restored-entries.js`,
    'kept.length > 0',
    'false',
  ),
  recreated(
    'repeats the dead letters that outlasted a deletion',
    `${BACKUP}/restore.js`,
    '!shareIds(saved, live)',
    'true',
  ),
  otherTopics(
    "ignores a fenced leader's lease",
    `${BACKUP}/shard-writer.js`,
    'clock.now() < mandateEndMs',
    'false',
  ),
  otherTopics(
    'fences a leader that would release its shard',
    `${BACKUP}/shard-writer.js`,
    'former !== undefined',
    'false',
  ),
  otherTopics(
    'overwrites newer dead letters',
    `${BACKUP}/restore.js`,
    "return 'newer';",
    "return 'free';",
  ),
  node(
    'deletes a restored topic again',
    'cluster/dist/src/partitions/catalog/restored-node.js',
    '!this.#outranks(part, version)',
    'true',
  ),
  node(
    'lets a restore win over later deletions',
    'cluster/dist/src/partitions/catalog/restored-node.js',
    'version ?? catalog.get(name)',
    'catalog.get(name)',
  ),
  space(
    'takes a partly consumed range for pending',
    `${COMPACTION}/pending-bytes.js`,
    'from >= topic.pendingFrom',
    'true',
  ),
  space(
    'never measures a range again',
    `${COMPACTION}/pending-bytes.js`,
    'share <= 1 / 2',
    'measurement === undefined',
  ),
  space(
    'copies finished messages forward',
    `${COMPACTION}/pending-runs.js`,
    '&& topic.hasPending(sequence, sequence + 1)',
    '',
  ),
]
