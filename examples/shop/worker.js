// Runs the background jobs. Start as many workers as you need.

import { setTimeout as sleep } from 'node:timers/promises'

import { close, db, mail, orderExports, reports } from './shared.js'

async function send({ data: { to, subject }, deadLetter, signal }) {
  if (!to.includes('@')) return deadLetter(`${to} is not an email address`)
  // Stands for a call to a mail service. The signal aborts it if the job is going to run again.
  await sleep(100, undefined, { signal })
  return console.log(`sent the ${subject} to ${to}`)
}

async function report({ data }) {
  const { rows } = await db.query('SELECT count(*), coalesce(sum(cents), 0) AS cents FROM orders')
  console.log(`report of ${data.due}: ${rows[0].count} orders, ${rows[0].cents} cents`)
}

async function exportOrders({ id, signal, updateProgress, markCompleted }) {
  const { rows } = await db.query('SELECT id, customer, cents FROM orders ORDER BY id')
  const lines = []
  for (const order of rows) {
    await updateProgress({ done: lines.length, of: rows.length })
    // Stands for slow work, such as rendering an invoice. The Cancel button aborts the signal.
    await sleep(1000, undefined, { signal })
    lines.push(`${JSON.stringify(order)}\n`)
  }
  // A result is small, so it has only the file's address.
  const insert = 'INSERT INTO exports VALUES ($1, $2) ON CONFLICT (id) DO NOTHING'
  await db.query(insert, [id, lines.join('')])
  // The file is stored, so a cancellation now comes too late.
  markCompleted()
  return { url: `/exports/${id}/file` }
}

mail.work(send, { concurrency: 10 })
reports.work(report)
orderExports.work(exportOrders, { concurrency: 4 })

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void close())
