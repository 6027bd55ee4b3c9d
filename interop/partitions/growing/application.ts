// application.js fill|describe|finish <connection as JSON>: the application of the guide to growing.
// It imports only `tsq`, so that it can be copied to a machine.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { Queue, type QueueConnection } from 'tsq'

const [step, json] = process.argv.slice(2)
const connection = JSON.parse(json!) as QueueConnection
const numbers = (length: number): number[] => Array.from({ length }, (_, i) => i)
// A queue warns of an operator's settings.
const open = (name: string, options = {}): Queue<number> =>
  new Queue<number>(name, { connection, ...options }).on('warning', () => {}).on('failed', () => {})

await using invoices = open('invoices', { orderBy: 'key' })
await using mail = open('mail', { attempts: 1, keepFinished: '7d' })
await using reminders = open('reminders')

async function fill(): Promise<void> {
  await invoices.pause()
  await invoices.addBulk(numbers(100).map((data) => ({ data, id: `i${data}`, key: 'ann' })))
  await reminders.addBulk(numbers(1_000).map((data) => ({ data, id: `r${data}`, delay: '30d' })))
  await mail.add(0, { id: 'bounced' })
  await mail.add(1, { id: 'sent' })
  mail.work(({ data }) => assert.equal(data, 1))
  await reaches('bounced', 'dead')
  await reaches('sent', 'finished')
}

async function reaches(id: string, state: string): Promise<void> {
  while ((await mail.find(id))?.state !== state) await sleep(100)
}

/** Prints answers that must be the same in every setup. */
async function describe(): Promise<void> {
  const answers: unknown[] = []
  for (const [queue, id] of [
    [invoices, 'i7'],
    [mail, 'sent'],
    [mail, 'bounced'],
    [reminders, 'r7'],
  ] as const) {
    const { state, data, added } = (await queue.find(id))!
    const { status } = await queue.add(data!, { id, ...(queue === invoices && { key: 'ann' }) })
    answers.push({
      id,
      state,
      data,
      added,
      status,
      isPaused: await queue.isPaused(),
      counts: await queue.counts(),
    })
  }
  console.log(JSON.stringify(answers, undefined, 1))
}

async function finish(): Promise<void> {
  assert.equal(await reminders.cancel('r1'), 'cancelled')
  assert.equal(await reminders.update('r2', { data: 0 }), 'updated')
  assert.equal(
    (await reminders.add(0, { id: 'r3', delay: '1d', replace: true })).status,
    'replaced',
  )
  assert.equal((await reminders.counts()).delayed, 999)

  assert.equal(await mail.retry('bounced'), 'retried')
  mail.work(() => {})
  await reaches('bounced', 'finished')

  await invoices.add(100, { key: 'ann' })
  await invoices.resume()
  const ran: number[] = []
  await new Promise<void>((resolve) => {
    invoices.work(({ data }) => void (ran.push(data) === 101 && resolve()), { concurrency: 5 })
  })
  assert.deepEqual(ran, numbers(101))
}

await { fill, describe, finish }[step as 'fill']()
