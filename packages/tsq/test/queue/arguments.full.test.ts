// What the compiler and the queue make of options, names and delays.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SETTINGS } from '@tsq/broker'
import { SETTING_NAMES } from '@tsq/queue'
import { z } from 'zod'

import {
  type FoundJob,
  NamedQueue,
  type NamedQueueOptions,
  Queue,
  type QueueOptions,
} from '../../src/index.ts'
import { setUp } from './set-up.ts'

type Jobs = { mail: { to: string }; sum: number }

function openNamed<T extends object>(options: NamedQueueOptions<T>): NamedQueue<T> {
  return new NamedQueue<T>('mail', options)
}

test('the type of settings has exactly the names that nsqd takes', async (t) => {
  assert.deepEqual(SETTING_NAMES.toSorted(), SETTINGS.map(({ name }) => name).toSorted())
  const { admin, broker: connection, open } = await setUp(t)
  // @ts-expect-error: misspelt
  await using plain = new Queue('mail', { connection, settings: { max_dept: 5 } })
  // @ts-expect-error: misspelt
  await using named = new NamedQueue<Jobs>('mail', { connection, settings: { max_dept: 5 } })
  await Promise.all(
    [plain, named].map((queue) => assert.rejects(queue.ready(), /did you mean max_depth/)),
  )
  const loaded: Record<string, string | number> = { max_depth: 5 }
  const all: QueueOptions[] = [{ settings: loaded }, { settings: { 'max-run_time': '1h' } }]
  for (const options of all) {
    await open(options).ready()
    await admin.setTopicSettings('mail', options.settings!)
    for (const name of Object.keys(options.settings!)) assert.ok(options.settings![name])
  }
})

test('an error from nsqd names the option that the user wrote', async (t) => {
  const { open } = await setUp(t)
  const hourly = { every: '1h', data: 1 }
  const cases: [object, RegExp][] = [
    [{ attempts: -1, orderBy: 'x', rate: 5 }, /the options attempts, orderBy\)$/],
    [{ fairBy: 'x', rateScope: 'x' }, /the options fairBy, rateScope\)$/],
    [{ keepDead: { for: '1ms' } }, /the option keepDead\.for\)$/],
    [{ keepFinished: { count: 1e12 } }, /the option keepFinished\)$/],
    [{ settings: { max_attempts: -1 } }, /max_attempts=-1.*unlimited$/],
    [{ schedules: { a: { ...hourly, maxMissed: 2 } } }, /the option maxMissed of a schedule/],
    [{ schedules: { a: { ...hourly, attempts: 1e6 } } }, /the option attempts of a schedule/],
    [{ schedules: { a: { ...hourly, name: '' } } }, /the option name of a schedule/],
  ]
  for (const [options, message] of cases) await assert.rejects(open(options).ready(), message)
  await assert.rejects(open().add(1, { delay: '4000d' }), /the options delay, settings\.max_delay/)
})

test('a handler passes Retry-After on as it is, and a timestamp holds nothing', async (t) => {
  const { broker, open } = await setUp(t)
  const queue = open()
  await assert.rejects(queue.hold(Date.now() + 60_000), /it is a timestamp/)
  let runs = 0
  queue.work(({ holdQueue }) => ++runs === 1 && holdQueue('120'))
  await queue.addBulk([{ data: 1 }, { data: 2 }])
  await broker.advance(119_000)
  assert.equal(runs, 1)
  await broker.advance(2_000)
  assert.equal(runs, 3)

  await queue.hold('60.5')
  await queue.add(3)
  await broker.advance(30_000)
  assert.equal(runs, 3)
  await broker.advance(32_000)
  assert.equal(runs, 4)
})

test('each name has its own schema, which gives its types', async (t) => {
  const { broker: connection, open } = await setUp(t)
  const schemas = { mail: z.object({ to: z.string() }), sum: z.string().transform(Number) }
  await using queue = new NamedQueue('mail', { connection, schemas, attempts: 1 })
  const invalid = { name: 'ValidationError' }
  // @ts-expect-error: the data of another name
  await assert.rejects(queue.add('7', { name: 'mail' }), invalid)
  await assert.rejects(
    // @ts-expect-error: an unknown name
    queue.add('7', { name: 'toString' }),
    /one of those in schemas \(mail, sum\)/,
  )
  await queue.add('6', { name: 'sum', id: 'a' })
  await assert.rejects(queue.update('a', { data: { to: 'ann' } }), invalid)
  await queue.update('a', { data: '7' })
  for (const job of [await queue.find('a'), ...(await queue.list()).jobs])
    assert.equal(job?.name === 'sum' && job.data?.padStart(2, '0'), '07')

  await open().addBulk([
    { data: 1, name: 'mail' },
    { data: 2, name: 'newer' },
  ])
  assert.ok((await queue.list()).jobs.some(({ name }) => name === 'newer'))
  const seen: string[] = []
  queue.on('failed', (error, { name }) => name === 'mail' && seen.push(error.name))
  queue.on('warning', () => {})
  queue.work((job) => seen.push(job.name === 'sum' ? job.data.toFixed(1) : job.data.to))
  await connection.advance(0)
  assert.deepEqual(seen, ['7.0', 'ValidationError'])

  const schedules = { a: { every: '1h', name: 'mail', data: '7' } } as const
  await using scheduled = new NamedQueue('mail', { connection, schemas, schedules })
  await assert.rejects(scheduled.on('error', () => {}).ready(), invalid)
})

test('a NamedQueue with a type argument can be extended, and its jobs are FoundJobs', async (t) => {
  const { broker: connection } = await setUp(t)
  class Shop extends NamedQueue<Jobs> {}
  await using shop = new Shop('mail', {
    connection,
    schemas: { mail: z.object({ to: z.string() }), sum: z.number() },
  })
  await using inferred: NamedQueue<Jobs> = new NamedQueue('mail', { connection })
  await using generic = openNamed<Jobs>({ connection })
  await shop.add(1, { name: 'sum', id: 'a' })
  for (const queue of [inferred, generic]) {
    const job: FoundJob<Jobs[keyof Jobs]> | undefined = await queue.find('a')
    assert.equal(job?.data, 1)
  }
})
