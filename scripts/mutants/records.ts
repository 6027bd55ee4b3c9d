import type { Mutant } from './mutant.ts'

const MODEL = 'packages/broker/test/finished/model.full.test.ts'
const STAGED = 'packages/broker/test/finished/records.full.test.ts'

export const RECORD_MUTANTS: readonly Mutant[] = [
  {
    name: 'finished records: saves a checkpoint before its records are synced',
    file: 'broker/dist/src/channel/finished/recorder.js',
    text: 'moves.add(sequences[i], target.log, from, to)',
    replacement: 'void moves',
    caughtBy: MODEL,
  },
  {
    name: 'finished records: saves a checkpoint before its records are written',
    file: 'broker/dist/src/channel/operations/checkpoints.js',
    text: 'messages.recorder?.flushForCheckpoint()',
    replacement: '',
    caughtBy: MODEL,
  },
  {
    name: 'finished records: deletes a message before it is copied',
    file: 'broker/dist/src/channel/finished/recorder.js',
    text: 'part.pins.add(this.#pin)',
    replacement: '',
    caughtBy: MODEL,
  },
  {
    name: 'finished records: runs a recorded job again after a crash',
    file: 'broker/dist/src/finished/recovery.js',
    text: 'endings.get(one) === settling',
    replacement: 'false',
    caughtBy: MODEL,
  },
  {
    name: 'finished records: calls a replaced job cancelled',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'admin.cancel(released, how)',
    replacement: 'admin.cancel(released)',
    caughtBy: MODEL,
  },
  {
    name: 'finished records: ignores the limit on their count',
    file: 'broker/dist/src/settings/dead-limits.js',
    text: 'maxDead: limits.count',
    replacement: 'maxDead: Infinity',
    caughtBy: MODEL,
  },
  {
    name: 'finished records: records a replacement again after a crash',
    file: 'broker/dist/src/finished/recovery.js',
    text: 'endings.has(sequence)',
    replacement: 'false',
    caughtBy: STAGED,
  },
  {
    name: 'finished records: records an ending again that a crash has undone',
    file: 'broker/dist/src/channel/finished/recorder.js',
    text: 'this.#takeRecorded(sequence) === ending',
    replacement: 'false',
    caughtBy: 'packages/broker/test/dedupe/recorded-changes.test.ts',
  },
  {
    name: 'finished records: keeps a dead letter whose drop has a record',
    file: 'broker/dist/src/finished/recovery.js',
    text: "recorder.isForDeadLetters ? 'dropped' : 'completed'",
    replacement: "'completed'",
    caughtBy: 'packages/broker/test/crash-states/calls.full.test.ts',
  },
  {
    name: 'finished records: keeps records on a full disk',
    file: 'broker/dist/src/compaction/disk-pressure.js',
    text: "discardOldestRecords(this.#compactor.topics, 'the disk is full')",
    replacement: 'false',
    caughtBy: STAGED,
  },
  {
    name: 'finished records: finds a dead letter whose id was used again',
    file: 'broker/dist/src/peek/kept.js',
    text: 'part.kept.isOutdated(sequence)',
    replacement: 'false',
    caughtBy: STAGED,
  },
]
