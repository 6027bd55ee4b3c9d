// The database and the queues that all programs share.

import { Pool } from 'pg'
import { Queue } from 'tsq'
import { z } from 'zod'

const { DATABASE_URL, TSQ_ADDRESS: connection } = process.env
if (!DATABASE_URL) throw new Error('set DATABASE_URL, such as postgres://localhost/shop')

// Without a listener, a restart of PostgreSQL would end the process.
const warn = (error) => console.warn(error.message)
export const db = new Pool({ connectionString: DATABASE_URL }).on('error', warn)
// Transactions that call the queue could hold every connection of the other pool.
const outboxDb = new Pool({ connectionString: DATABASE_URL, max: 2 }).on('error', warn)

export const mail = new Queue('mail', {
  connection,
  schema: z.object({ subject: z.string(), to: z.string() }),
  outbox: { db: outboxDb, table: 'tsq.outbox' },
  // One customer's backlog does not delay the mail of others.
  fairBy: 'json:/to',
})
export const reports = new Queue('reports', {
  connection,
  schedules: { nightly: { cron: '0 2 * * *', zone: 'Europe/Berlin', data: { due: '{{due}}' } } },
})
export const orderExports = new Queue('exports', { connection, keepResults: true })

export async function close() {
  await Promise.all([mail.close(), reports.close(), orderExports.close()])
  await Promise.all([db.end(), outboxDb.end()])
}

export async function inTransaction(work) {
  const client = await db.connect()
  try {
    await client.query('BEGIN')
    const result = await work(client)
    await client.query('COMMIT')
    return result
  } catch (error) {
    await client.query('ROLLBACK')
    throw error
  } finally {
    client.release()
  }
}
