import type { Mutant } from './mutant.ts'

const FAMILIES = 'packages/broker/test/families/families.full.test.ts'
const FAILED = 'packages/tsq/test/queue/failed-children.full.test.ts'
const MODEL = 'packages/broker/test/families/model.test.ts'
const AGAIN = 'packages/broker/test/families/starting-again.test.ts'

/** Bugs in jobs with children. */
export const CHILDREN_MUTANTS: readonly Mutant[] = [
  {
    name: 'children: releases a parent once its first child has ended',
    file: 'broker/dist/src/channel/families/families.js',
    text: 'if (family.next < family.parent)',
    replacement: 'if (family.next < family.parent && family.next === family.first)',
    caughtBy: MODEL,
  },
  {
    name: 'children: runs the children of a cancelled parent',
    file: 'broker/dist/src/channel/operations/administration.js',
    text: 'this.cancel(children);',
    replacement: ';',
    caughtBy: MODEL,
  },
  {
    name: 'children: retries a running child of a cancelled parent',
    file: 'broker/dist/src/channel/operations/administration.js',
    text: 'this.#channel.stopRun(child);',
    replacement: ';',
    caughtBy: MODEL,
  },
  {
    name: 'children: runs the children whose parent a crash has cut off',
    file: 'broker/dist/src/dedupe/pending-ids.js',
    text: 'orphans.length > 0',
    replacement: 'false',
    caughtBy: FAMILIES,
  },
  {
    name: 'children: does not wait for a retried child',
    file: 'broker/dist/src/channel/families/families.js',
    text: 'retries === undefined',
    replacement: 'true',
    caughtBy: FAILED,
  },
  {
    name: 'children: runs a parent that a restart or a retry has left without a verdict',
    file: 'broker/dist/src/channel/delivery/screening.js',
    text: 'mayBeParent && ',
    replacement: 'false && ',
    caughtBy: FAILED,
  },
  {
    name: 'children: starts new children beside the stopped ones of their id',
    file: 'broker/dist/src/dedupe/stopped-children.js',
    text: 'stopped.size === 0',
    replacement: 'true',
    caughtBy: MODEL,
  },
  {
    name: 'children: waits for only one of the earlier runs',
    file: 'broker/dist/src/channel/operations/replaced-runs.js',
    text: '--successor.runCount > 0',
    replacement: 'false',
    caughtBy: AGAIN,
  },
  {
    name: 'children: takes a copy of a child for a member of its family',
    file: 'broker/dist/src/dead/superseded-families.js',
    text: 'own < link.id',
    replacement: 'true',
    caughtBy: 'packages/tsq/test/queue/children.test.ts',
  },
  {
    name: 'children: lets the records expire that a parent will read',
    file: 'broker/dist/src/topic/part.js',
    text: 'passExpired(keptFromMs)',
    replacement: 'passExpired()',
    caughtBy: FAMILIES,
  },
  {
    name: 'children: forgets the parents of a copied channel',
    file: 'broker/dist/src/channel/operations/copying.js',
    text: 'messages.defer(parent, PARENT_DUE_MS);',
    replacement: ';',
    caughtBy: FAMILIES,
  },
]
