import type { Mutant } from './mutant.ts'

const caughtBy =
  (test: string) =>
  (name: string, file: string, text: string, replacement: string): Mutant => ({
    name: `compaction: ${name}`,
    file: file.replace('/', '/dist/src/').concat('.js'),
    text,
    replacement,
    caughtBy: `packages/${test}.test.ts`,
  })
const steps = caughtBy('broker/test/full-disk/steps.full')
const inPlace = caughtBy('broker/test/full-disk/in-place.full')
const backups = caughtBy('nsqd/test/offline/backup/compaction.full')
const earlyDeletion = caughtBy('broker/test/full-disk/early-deletion')
const batchSizes = caughtBy('broker/test/dead/batch-sizes')
const expiry = caughtBy('broker/test/history/expiry.model')

/** Bugs on a full disk, and in the handling of history. Random models catch all but the overwriting move in place. */
export const COMPACTION_MUTANTS: readonly Mutant[] = [
  steps(
    'recovery does not complete a torn split',
    'broker/log/disk/recovery',
    'completeSplit(files, previous, segment, notes);',
    ';',
  ),
  steps(
    'a cut that reports an error removes the only copy',
    'broker/compaction/rewrite',
    'isWhole = !isCut();',
    'isWhole = true;',
  ),
  steps(
    'a split cuts its source before the new name is durable',
    'broker/compaction/rewrite',
    `files.syncFolder(this.#folder);
            }
            catch (error) {
                this.#removeEnd();`,
    '} catch (error) { this.#removeEnd();',
  ),
  steps(
    'a failed move keeps the old index',
    'broker/compaction/rewrite',
    'this.#segments.replace([source], whole);',
    ';',
  ),
  steps(
    'a cut overlooks the live messages of its index block',
    'broker/compaction/cut',
    'liveBytes: bytesAfter - bytesBefore',
    'liveBytes: bytesAfter - bytes',
  ),
  steps(
    'a move via the end is taken for a move in place',
    'broker/compaction/shrink',
    "name === 'move via end'",
    'false',
  ),
  steps(
    'a move via the end invalidates the first batch first',
    'broker/compaction/via-end',
    'batches.toReversed()',
    'batches',
  ),
  inPlace(
    'a move in place takes a batch with several live runs',
    'broker/compaction/cut',
    'cut.runs > nextLive.runs + 1',
    'false',
  ),
  inPlace(
    'a move in place overwrites a live message',
    'broker/compaction/cut',
    'cut.offset + cut.liveBytes <= nextLive.offset',
    'true',
  ),
  backups(
    'a backup does not notice that a segment was cut',
    'nsqd/offline/backup/snapshot',
    'file.bytes >= (this.#openedBytes.get(file.path) ?? 0)',
    'true',
  ),
  backups(
    'a backup does not notice that a segment was overwritten',
    'nsqd/offline/backup/backup',
    'if (isOverwritten(file))',
    'if (false)',
  ),
  earlyDeletion(
    'a restart forgets that ids were deleted early',
    'broker/topic/part',
    'folder.state.deletedUntilMs ?? 0',
    '0',
  ),
  batchSizes(
    'a return publishes all its dead letters at once',
    'broker/dead/dead-letter-queue',
    'takenBytes - confirmedBytes >= MAX_UNCONFIRMED_BYTES',
    'false',
  ),
  expiry(
    'a seek turns finished history into dead letters',
    'broker/topic/part/channels',
    'history.record(source?.admin.history, unreadFrom);',
    ';',
  ),
  expiry(
    'a restart turns replayed history into dead letters',
    'broker/part/restore',
    'replay?.history ?? []',
    '[]',
  ),
]
