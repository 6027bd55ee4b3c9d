// Queue on three replicated nodes that gossip, with TLS and an application's user.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  findFreePort,
  gossipKeyFile,
  NatsCluster,
  NsqdProcess,
  TempFolder,
  TEST_CERT,
  until,
} from '@tsq/testing'
import { Admin, Producer, Queue } from 'tsq'

import type * as Secured from '../../e2e/jobs/secured.ts'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

// By path, since e2e is not a package.
const { SECRET, securedFlags, writeConnectionFile } = (await import(
  new URL('../../../e2e/dist/jobs/secured.js', import.meta.url).href
)) as typeof Secured
const PATIENT = { timeoutMs: 90_000, everyMs: 100 }

test('ids and order hold across the cluster, through the loss of a node', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  using folder = new TempFolder('queue')
  await using nats = await NatsCluster.start(program)
  const seed = `127.0.0.1:${await findFreePort()}`
  const secured = await securedFlags(folder)
  const start = (id: number): Promise<NsqdProcess> =>
    NsqdProcess.start({
      killsOnDispose: true,
      flags: [
        ...secured,
        `--node-id=${id}`,
        '--broadcast-address=127.0.0.1',
        `--replicate-to=${nats.urls.join()}`,
        '--replicate-assume-synced',
        `--gossip-key-file=${gossipKeyFile()}`,
        ...(id === 1
          ? [`--gossip-address=${seed}`]
          : ['--gossip-address=127.0.0.1:0', `--gossip-join=${seed}`]),
      ],
    })
  await using first = await start(1)
  await using second = await start(2)
  await using third = await start(3)
  const connection = { file: writeConnectionFile(folder, [first, second, third]) }
  const warnings: string[] = []
  const open = (name: string, options = {}) =>
    new Queue<number>(name, { connection, timeoutMs: 60_000, ...options })
      .on('error', () => undefined)
      .on('warning', (text) => warnings.push(text))
  const options = { schedules: { yearly: { cron: '@yearly', data: -1 } } }
  await using writer = open('mail', options)
  await using worker = open('mail', options)
  await using ordered = open('steps', { orderBy: 'key' })
  const [seen, steps]: [Set<number>, number[]] = [new Set(), []]
  worker.work(({ data }) => seen.add(data), { concurrency: 10 })
  ordered.work(({ data }) => steps.push(data), { concurrency: 10 })

  const numbers = [...Array(12).keys()]
  const delayed = numbers.map((n) => ({ id: `job-${n}`, data: 1_000 + n, delay: '14d' }))
  await writer.addBulk(delayed)
  const repeated = await worker.addBulk(delayed)
  assert.deepEqual(new Set(repeated.map(({ status }) => status)), new Set(['duplicate']))
  const plain = await writer.addBulk(numbers.map((n) => ({ data: 100 + n })))
  await Promise.all(numbers.map((n) => ordered.add(n, { key: 'ann' })))
  await until('the first jobs have run', () => seen.size === 12 && steps.length === 12, PATIENT)
  assert.deepEqual([steps, warnings], [numbers, []])
  for (const { id } of plain) assert.notEqual(await writer.find(id), undefined)
  await ordered.add(1, { id: 'x', key: 'bob', delay: '1h' })
  assert.equal(
    (await ordered.add(2, { id: 'x', key: 'bob', delay: '2h', replace: true })).status,
    'replaced',
  )
  assert.deepEqual([(await ordered.find('x'))?.data, await ordered.cancel('x')], [2, 'cancelled'])
  using admin = new Admin({
    nsqd: `https://${second.httpsAddress}`,
    authSecret: SECRET,
    tls: { ca: TEST_CERT },
  })
  assert.equal((await admin.topicSettings('mail')).nodes[0]!.settings['partitions'], '1')

  await using reordered = open('mail', { orderBy: 'key' })
  await reordered.ready()
  assert.equal(
    (await admin.channelSettings('mail', 'workers')).nodes[0]!.settings['order_by'],
    'key',
  )
  await using producer = new Producer({
    nsqd: third.tcpAddress,
    authSecret: SECRET,
    tls: { ca: TEST_CERT },
  })
  using onThird = new Admin({
    nsqd: `https://${third.httpsAddress}`,
    authSecret: SECRET,
    tls: { ca: TEST_CERT },
  })
  await onThird.setTopicSettings('earlier', { dedupe_by: 'id' })
  await producer.publish('earlier', '1', { id: 'x', delayMs: 3_000_000 })
  await using existing = open('earlier')
  assert.equal(await existing.cancel('x'), 'cancelled')
  assert.equal((await admin.topicSettings('earlier')).nodes[0]!.settings['partitions'], '1')

  await first.lose()
  await using late = open('mail', options)
  await Promise.all(
    delayed.map(async ({ id, data }, n) => {
      assert.equal((await late.find(id))?.data, data)
      if (n % 2 === 1) assert.equal(await writer.cancel(id), 'cancelled')
      else assert.equal((await writer.add(n, { id, replace: true })).status, 'replaced')
    }),
  )
  await until('the replacements have run', () => seen.size === 18, PATIENT)
  assert.equal(await late.find('job-1'), undefined)
  assert.deepEqual(
    [...seen].filter((n) => n < 100).toSorted((a, b) => a - b),
    [0, 2, 4, 6, 8, 10],
  )
})
