import type { Mutant } from './mutant.ts'

/** Bugs in the frames of changes of a large channel. */
export const CHECKPOINT_MUTANTS: readonly Mutant[] = [
  {
    name: 'change frames: omit settled messages',
    file: 'broker/dist/src/checkpoint/snapshot.js',
    text: 'changed: changed.ranges(),',
    replacement: 'changed: [],',
    caughtBy: 'packages/broker/test/crash-states/crash-states.full.test.ts',
  },
  {
    name: 'change frames: are not synced for a pause',
    file: 'broker/dist/src/storage/topic-folder.js',
    text: 'files.sync(descriptor);',
    replacement: '',
    caughtBy: 'packages/broker/test/checkpoint/changes.full.test.ts',
  },
  {
    name: 'change frames: apply to any checkpoint',
    file: 'broker/dist/src/checkpoint/format/reading.js',
    text: 'frame && frame.previous === previous',
    replacement: 'frame',
    caughtBy: 'packages/broker/test/checkpoint/changes.full.test.ts',
  },
  {
    name: 'change frames: overtake an older checkpoint',
    file: 'broker/dist/src/part/channel-writer.js',
    text: 'saves.replicaEncodings > 0',
    replacement: 'false',
    caughtBy: 'packages/broker/test/checkpoint/replica.full.test.ts',
  },
  {
    name: 'change frames: follow a delayed checkpoint',
    file: 'broker/dist/src/part/channel-writer.js',
    text: 'replica.takeChannel(name, parts, false);',
    replacement: 'replica.takeChannel(name, parts, isRoutine);',
    caughtBy: 'packages/broker/test/checkpoint/replica.full.test.ts',
  },
]
