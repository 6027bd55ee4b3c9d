// Runs the background jobs. Start as many workers as you need.

import { setTimeout as sleep } from 'node:timers/promises'

import { close, db, mail, reports } from './shared.js'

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

mail.work(send, { concurrency: 10 })
reports.work(report)

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => void close())
