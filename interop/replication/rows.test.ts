// Short forms of the guarantees of replicated topics. `node e2e/dist/replication/main.js` runs the full sizes.
import { join } from 'node:path'
import { test } from 'node:test'
import { Random, SEED } from '@tsq/testing'
import type * as Rows from '../../e2e/replication/rows/index.ts'
import { buildNatsServer } from '../build.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const ROWS = join(repositoryFolder, 'e2e', 'dist', 'replication', 'rows', 'index.js')

const SMALL: Rows.Size = { rounds: 1, megabytes: 10, perSecond: 300, adoptAfterS: 9 }

// They wait most of the time, so several run at once.
test('replicated topics', { concurrency: 6 }, async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  process.env['TSQ_NATS_SERVER'] = program
  const { rows } = (await import(ROWS)) as typeof Rows
  const seed = SEED
  t.diagnostic(`TSQ_SEED=${seed}`)
  const run = (name: Rows.RowName): Promise<void> =>
    t.test(`${name}: ${rows[name].about}`, async (row) => {
      const note = (text: string): void => row.diagnostic(text)
      const result = await rows[name].run({ ...SMALL, random: new Random(seed), note })
      row.diagnostic(JSON.stringify(result))
    })
  await Promise.all((Object.keys(rows) as Rows.RowName[]).map(run))
})
