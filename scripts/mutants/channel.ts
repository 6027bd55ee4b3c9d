import type { Mutant } from './mutant.ts'

/** Bugs in a channel's limits, key order and durability. */
export const CHANNEL_MUTANTS: readonly Mutant[] = [
  {
    name: 'channel: does not sync periodic changes',
    file: 'broker/dist/src/checkpoint/channel-writer.js',
    text: 'options.onLargeWrite();',
    replacement: '',
    caughtBy: 'packages/broker/test/checkpoint/changes.full.test.ts',
  },
  {
    name: 'channel: confirms a cancel before it is synced',
    file: 'broker/dist/src/checkpoint/topic-saver.js',
    text: '< saves.confirmedEnd',
    replacement: '< 0',
    caughtBy: 'packages/broker/test/checkpoint/changes.full.test.ts',
  },
  {
    name: 'channel: takes a damaged length for an interrupted write',
    file: 'broker/dist/src/checkpoint/format/frame.js',
    text: 'return Frame.at(corrected) === undefined',
    replacement: 'return true',
    caughtBy: 'packages/broker/test/checkpoint/changes.full.test.ts',
  },
  {
    name: 'channel: reads from every topic at once',
    file: 'broker/dist/src/log/disk/open-files.js',
    text: 'new Limiter(MAX_BLOCK_READS)',
    replacement: 'new Limiter(Infinity)',
    caughtBy: 'packages/broker/test/log/disk/block-reads.test.ts',
  },
  {
    name: 'channel: counts holes from outdated sums',
    file: 'broker/dist/src/log/holes.js',
    text: 'this.#sizesBefore.length > index',
    replacement: 'false',
    caughtBy: 'packages/broker/test/log/holes.test.ts',
  },
  {
    name: 'channel: counts removed messages towards max_depth',
    file: 'broker/dist/src/channel/sizes/unread-bytes.js',
    text: '&& skipped >= end',
    replacement: '',
    caughtBy: 'packages/broker/test/publishing/max-depth.test.ts',
  },
  {
    name: 'channel: keeps counting held messages that were delivered',
    file: 'broker/dist/src/channel/messages.js',
    text: 'this.sizes?.released(sequence);',
    replacement: '',
    caughtBy: 'packages/broker/test/publishing/max-depth.test.ts',
  },
]
