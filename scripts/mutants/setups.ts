// Calls that answer differently in a cluster than on one node.

import type { Mutant } from './mutant.ts'

const ORACLE = 'packages/tsq/test/contract/rare-seeds.full.test.ts'

export const SETUP_MUTANTS: readonly Mutant[] = [
  {
    name: "setups: lets a consumer's history fill a partition",
    file: 'cluster/dist/src/partitions/operations.js',
    text: 'if (seekIn(change) === undefined)',
    replacement: 'if (true)',
    caughtBy: ORACLE,
  },
  {
    name: 'setups: creates a channel through one address as if the node were alone',
    file: 'admin/dist/src/api/cluster/cluster-access.js',
    text: 'if (actsForAll)',
    replacement: 'if (false)',
    caughtBy: ORACLE,
  },
  {
    name: "setups: leaves a queue unpartitioned after a schedule's run",
    file: 'admin/dist/src/responses/merging.js',
    text: 'return pending.some(',
    replacement:
      'return responses.some(({ topics }) => topics?.[0]?.only_scheduled) || pending.some(',
    caughtBy: ORACLE,
  },
  {
    name: 'setups: sends the jobs of one orderBy value through several nodes',
    file: 'queue/dist/src/routing.js',
    text: 'return valueInBody(orderBy, body);',
    replacement: '',
    caughtBy: ORACLE,
  },
  {
    name: 'setups: fails a change in the catalog while a machine is down',
    file: 'admin/dist/src/api/operations/absent-nodes.js',
    text: 'if (ABSENT.has(one.code))',
    replacement: 'if (false)',
    caughtBy: 'packages/tsq/test/cluster/machine-down.full.test.ts',
  },
]
