// The rules by which a node's log becomes a partition. See docs/dev/partitions.md#turning-a-log-into-a-partition.

import type { Mutant } from './mutant.ts'

const SITUATIONS = 'packages/nsqd/test/cluster/growing/situations.full.test.ts'

export const CONVERSION_MUTANTS: readonly Mutant[] = [
  {
    name: 'conversions: purges a shard during a copy',
    file: 'cluster/dist/src/replication/term/stream-term.js',
    text: 'this.incomingCopies > 0',
    replacement: 'false',
    caughtBy: SITUATIONS,
  },
  {
    name: 'conversions: does not verify the copy',
    file: 'cluster/dist/src/partitions/conversion/log-copy.js',
    text: 'if (missing > 0)',
    replacement: 'if (false)',
    caughtBy: SITUATIONS,
  },
  {
    name: 'conversions: lets the emptied source keep its id prefixes',
    file: 'broker/dist/src/topic/part.js',
    text: 'this.idPrefixes.splice(0, Infinity,',
    replacement: 'this.idPrefixes.splice(0, 0,',
    caughtBy: SITUATIONS,
  },
  {
    name: 'conversions: serves requests during the switchover',
    file: 'nsqd/dist/src/http/middleware/await-switchover.js',
    text: 'switchovers.size === 0',
    replacement: 'true',
    caughtBy: SITUATIONS,
  },
  {
    name: "conversions: takes an implied value for an operator's",
    file: 'cluster/dist/src/partitions/catalog/changes.js',
    text: 'isImplied: true',
    replacement: 'isImplied: undefined',
    caughtBy: 'packages/nsqd/test/cluster/keys/channel-orders.full.test.ts',
  },
]
