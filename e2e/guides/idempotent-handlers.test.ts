import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'

import { until } from '@tsq/testing'
import { postgresMissing, TestPostgres } from '@tsq/testing/postgres'
import { Client } from 'pg'
import { Consumer, openBroker, Producer } from 'tsq'

import { readGuide } from './guide.ts'

const skip = postgresMissing()

test('the handler of "Idempotent handlers" credits each payment once', { skip }, async (t) => {
  const guide = readGuide('build/idempotent-handlers.md')
  await using postgres = await TestPostgres.start()
  const db = new Client({ connectionString: postgres.url })
  await db.connect()
  await using _connection = { [Symbol.asyncDispose]: () => db.end() }
  await db.query(/^```sql\n(.*?)^```/ms.exec(guide)![1]!)
  await db.query("INSERT INTO accounts VALUES ('ann', 0)")
  const broker = await openBroker({ inMemory: true })
  t.after(() => broker.close())
  await using producer = new Producer({ nsqd: broker })
  const payments = ['a', 'a', 'b', 'a'].map((payment) => ({ payment, account: 'ann', cents: 100 }))
  await producer.publishManyJson('payments', payments)

  await using consumer = new Consumer({ topic: 'payments', channel: 'ledger', nsqd: broker })
  runInNewContext(/^```mjs\n(.*?)^```/ms.exec(guide)![1]!, { consumer, db })
  await until('all are finished', () => consumer.stats.messagesFinished === payments.length)
  assert.deepEqual(await postgres.query('SELECT cents FROM accounts'), [{ cents: 200 }])
})
