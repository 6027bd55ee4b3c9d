// Queue against real processes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { findFreePort, NsqdProcess, TempFolder, TEST_CERT, until } from '@tsq/testing'
import { Consumer, Queue } from 'tsq'

import { SECRET, securedFlags, writeConnectionFile } from './secured.ts'

const ignore = (): void => undefined

test('it waits for an nsqd that is down, and without leases a restart waits for running jobs', async () => {
  using folder = new TempFolder('queue')
  const [http, tcp] = [`127.0.0.1:${await findFreePort()}`, `127.0.0.1:${await findFreePort()}`]
  const start = () =>
    NsqdProcess.start({
      dataPath: folder.path,
      flags: [`--http-address=${http}`, `--tcp-address=${tcp}`],
    })
  await using impatient = new Queue('mail', { connection: http, timeoutMs: 200 }).on(
    'error',
    ignore,
  )
  await new Promise((resolve) => impatient.once('error', resolve))
  await assert.rejects(impatient.add(0), /connection refused.*tried for 0.2 s/)

  await using queue = new Queue<number>('mail', { connection: http, leases: false }).on(
    'error',
    ignore,
  )
  const started: number[] = []
  let release = ignore
  const released = new Promise<void>((resolve) => (release = resolve))
  queue.work(({ data }) => (started.push(data), released), { concurrency: 2 })
  const adding = Promise.all([queue.add(1), queue.add(2), queue.add(9, { id: 'x', delay: '14d' })])
  await using first = await start()
  await adding
  await until('two jobs run', () => started.length === 2)
  const stopped = first.stop()
  assert.equal(await Promise.race([stopped, sleep(500, 'waiting')]), 'waiting')
  release()
  await stopped

  const replacing = queue.add(3, { id: 'x', replace: true })
  await using second = await start()
  assert.equal((await replacing).status, 'replaced')
  await second.drained('mail', 'workers')
  assert.deepEqual(started, [1, 2, 3])
})

test('a job outlasts the message timeout, and a TCP port is named as the mistake', async () => {
  await using nsqd = await NsqdProcess.start({ flags: ['--msg-timeout=1s'] })
  await using wrong = new Queue('mail', { connection: nsqd.tcpAddress }).on('error', ignore)
  await assert.rejects(wrong.add(1), {
    code: 'INVALID_ARGUMENT',
    message: /is nsqd's TCP port; use/,
  })
  await using queue = new Queue('mail', { connection: nsqd.httpAddress })
  const limits: number[] = []
  queue.work(({ message }) => (limits.push(message.timeUntilTimeoutMs(true)!), sleep(1_500)), {
    concurrency: 2,
  })
  await queue.add(1)
  await nsqd.drained('mail', 'workers')
  assert.equal(limits.length, 1)
  assert.ok(limits[0]! > 23 * 3_600_000)
})

test('a job that outlasts close() stays with its worker, unless closeTimeoutMs is set', async (t) => {
  await using nsqd = await NsqdProcess.start()
  const connection = nsqd.httpAddress
  const started: AbortSignal[] = []
  const warnings: string[] = []
  let release = ignore
  const released = new Promise<void>((resolve) => (release = resolve))
  t.after(release)
  const impatient = new Queue('mail', { connection, closeTimeoutMs: 0 })
  impatient.work((job) => (started.push(job.signal), released))
  await impatient.add(1, { id: 'long' })
  await until('the job runs', () => started.length === 1)
  await impatient.close()

  const queue = new Queue('mail', { connection }).on('warning', (text) => warnings.push(text))
  queue.work(async (job) => {
    started.push(job.signal)
    await released
    await queue.add(2, { id: 'next', delay: '1h' })
  })
  await until('it runs again', () => started.length === 2)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const closing = queue.close()
  t.mock.timers.tick(30_000)
  t.mock.timers.reset()
  await closing
  assert.match(warnings.join(), /1 of its jobs still running.*closeTimeoutMs/)

  await using successor = new Queue('mail', { connection })
  successor.work((job) => started.push(job.signal))
  assert.equal((await successor.find('long'))?.state, 'running')
  release()
  await until('it has finished', async () => (await successor.find('long'))?.state === 'finished')
  assert.equal((await successor.find('next'))?.state, 'delayed')
  assert.deepEqual(
    started.map(({ aborted }) => aborted),
    [true, false],
  )
})

test('a handler may await the close of its own queue', async () => {
  await using nsqd = await NsqdProcess.start()
  const warnings: string[] = []
  const queue = new Queue('mail', { connection: nsqd.httpAddress })
  queue.on('warning', (text) => warnings.push(text))
  await queue.add(1)
  await new Promise((resolve) => queue.work(async () => resolve(await queue.close())))
  await nsqd.drained('mail', 'workers')
  assert.deepEqual(warnings, [])
})

test('a bulk of delayed jobs survives the deletion of its topic', async () => {
  await using nsqd = await NsqdProcess.start()
  await using queue = new Queue('mail', { connection: nsqd.httpAddress }).on('error', ignore)
  await queue.add(0)
  await fetch(`http://${nsqd.httpAddress}/topic/delete?topic=mail`, { method: 'POST' })
  const jobs = Array.from({ length: 20 }, (_, data) => ({ data, id: `${data}`, delay: '14d' }))
  await queue.addBulk(jobs)
  for (const { id } of jobs) assert.equal((await queue.find(id))?.state, 'delayed')
})

test('with TLS and a secret, it needs no right to delete', async () => {
  using folder = new TempFolder('queue')
  await using nsqd = await NsqdProcess.start({ flags: await securedFlags(folder) })
  const connection = { address: `https://${nsqd.httpsAddress}`, tls: { ca: TEST_CERT } }
  await using anonymous = new Queue('mail', { connection }).on('error', ignore)
  await assert.rejects(anonymous.ready(), /AUTH_FIRST|secret/)
  await using untrusting = new Queue('mail', { connection: connection.address }).on('error', ignore)
  await assert.rejects(untrusting.ready(), { code: 'INVALID_ARGUMENT' })

  const file = writeConnectionFile(folder, [nsqd])
  const schedules = { yearly: { cron: '@yearly', data: 0 } }
  await using writer = new Queue('mail', { connection: { file }, schedules })
  await using worker = new Queue('mail', { connection: { ...connection, authSecret: SECRET } })
  await writer.addBulk(['x', 'y'].map((id) => ({ id, data: 1, delay: '14d' })))
  assert.equal((await writer.find('x'))?.data, 1)
  assert.equal(await writer.cancel('x'), 'cancelled')
  assert.equal((await writer.add(2, { id: 'y', replace: true })).status, 'replaced')
  assert.equal(await new Promise((resolve) => worker.work(({ data }) => resolve(data))), 2)
})

test('a Consumer whose long job is cut off by a restart names the setting that would wait', async () => {
  await using nsqd = await NsqdProcess.start()
  await nsqd.publish('mail', 'x')
  const warnings: string[] = []
  const logger = {
    debug() {},
    info() {},
    warn: (text: string) => void warnings.push(text),
    error() {},
  }
  const where = { nsqd: nsqd.tcpAddress, topic: 'mail', channel: 'send' }
  await using consumer = new Consumer({ ...where, autoTouch: true, closeTimeoutMs: 0, logger })
  await new Promise((started) => consumer.run(() => new Promise(() => started(undefined))))
  await nsqd.stop()
  await until('the warning', () => warnings.some((text) => text.includes('finish_on_shutdown=yes')))
})
