// The rows are divided among several files, so that each stays within the time limit of a file.

import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'

import { SEED } from '@tsq/testing'

import { prepareOrSkip } from '../../../skip.ts'
import { CLUSTERS_AT_ONCE, Sandboxes } from '../sandbox.ts'
import { selectRows } from '../selection.ts'
import { TABLE_HEAD, tableRow } from '../verdict/table.ts'

export const AT_ONCE = { concurrency: CLUSTERS_AT_ONCE }

/** Plays each selected row as a subtest. */
export async function playRows(t: TestContext, ...patterns: readonly string[]): Promise<void> {
  using sandboxes = await prepareOrSkip(t, () => Sandboxes.prepare({ seed: SEED }))
  if (sandboxes === undefined) return
  t.diagnostic(TABLE_HEAD)
  const subtests = selectRows(patterns).map((row) =>
    t.test(row.name, async () => {
      const played = await sandboxes.play(row)
      t.diagnostic(tableRow(played))
      assert.deepEqual(played.failures, [])
    }),
  )
  await Promise.all(subtests)
}
