// The limits of docs/reference/limits.md that PostgreSQL applies for the relay.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'

import { Limits } from '../src/relay/limits.ts'
import { OutboxSession } from '../src/sql/session.ts'
import { OutboxTable } from '../src/sql/table.ts'

const MIB = 1024 * 1024

test('the limits of a statement', { skip: postgresMissing() }, async (t) => {
  await using postgres = await TestPostgres.start()
  await using session = await OutboxSession.open({ url: postgres.url, table: 'o', warn() {} })
  const table = new OutboxTable(session, 'o')
  await table.create()
  const run = (text: string) => session.read((database) => database.query({ text }))
  const batchOf = async (sizes: readonly number[]) => {
    await run('TRUNCATE o')
    await run(`INSERT INTO o (topic, body)
      SELECT 't', repeat('x', size) FROM unnest(ARRAY[${sizes.join()}]) AS size`)
    return table.oldest({
      maxRowBytes: MIB,
      exceptTopics: [],
      limits: new Limits(),
    })
  }

  await t.test('a batch has 1,000 rows', async () => {
    for (const count of [1_000, 1_001])
      assert.equal((await batchOf(Array(count).fill(1))).length, 1_000)
  })

  await t.test('a batch ends with the row that reaches 16 MiB', async () => {
    assert.equal((await batchOf([16 * MIB - 1, 1, 1])).length, 2)
  })

  await t.test('the body of a row above 1 MiB is not read', async () => {
    const [at, beyond] = await batchOf([MIB, MIB + 1])
    assert.deepEqual([at!.body?.length, beyond!.body], [MIB, null])
  })

  await t.test('the server cancels a statement after 30 s', async () => {
    assert.deepEqual(await run('SHOW statement_timeout'), [{ statement_timeout: '30s' }])
  })
})
