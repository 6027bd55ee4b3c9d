import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'

import { until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { Client } from 'pg'
import { openBroker, Queue } from 'tsq'

import { readGuide } from './guide.ts'

const skip = postgresMissing()

test('the handler of "Safe retries" credits each payment once', { skip }, async (t) => {
  const guide = readGuide('build/idempotent-handlers.md')
  await using postgres = await TestPostgres.start()
  const db = new Client({ connectionString: postgres.url })
  await db.connect()
  await using _connection = { [Symbol.asyncDispose]: () => db.end() }
  await db.query(/^```sql\n(.*?)^```/ms.exec(guide)![1]!)
  await db.query("INSERT INTO accounts VALUES ('ann', 0)")
  const broker = await openBroker({ inMemory: true })
  t.after(() => broker.close())
  await using payments = new Queue('payments', { connection: broker })
  const ids = ['a', 'a', 'b', 'a']
  await payments.addBulk(ids.map((payment) => ({ data: { payment, account: 'ann', cents: 100 } })))

  let completed = 0
  payments.on('completed', () => completed++)
  runInNewContext(/^```mjs\n(.*?)^```/ms.exec(guide)![1]!, { payments, db })
  await until('all are finished', () => completed === ids.length)
  assert.deepEqual(await postgres.query('SELECT cents FROM accounts'), [{ cents: 200 }])

  // A payment to an unknown account must fail without a record, so that a retry can credit it.
  const errors: unknown[] = []
  payments.on('failed', (error) => errors.push(error))
  const early = { payment: 'c', account: 'bob', cents: 300 }
  const { id } = await payments.add(early, { attempts: 1 })
  await until('the job has ended', () => errors.length > 0 || completed > ids.length)
  assert.match(String(errors[0]), /foreign key/)
  await until('the job is dead', async () => (await payments.find(id))?.state === 'dead')
  await db.query("INSERT INTO accounts VALUES ('bob', 0)")
  await payments.retry(id)
  await until('the retry has finished', () => completed > ids.length)
  assert.deepEqual(await postgres.query("SELECT cents FROM accounts WHERE name = 'bob'"), [
    { cents: 300 },
  ])
})
