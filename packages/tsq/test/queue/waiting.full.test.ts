// Waits for results over HTTP: many at once, through restarts, and on several nodes.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'

import { SimulatedMachine } from '@tsq/nsqd/testing'
import { findFreePort, SEED, until } from '@tsq/testing'

import { Queue, type QueueConnection } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'
import { startNsqd } from '../support/tsq.ts'
import { watch } from './proxy.ts'
import { gate } from './set-up.ts'

const ignore = (): void => {}

test('10,000 waits take one connection, and nobody polls', async (t) => {
  const nsqd = await startNsqd(t)
  const proxy = await watch(t, nsqd)
  await using worker = new Queue<number>('mail', { connection: nsqd.httpAddress })
  await using caller = new Queue('mail', { connection: proxy.connection, keepResults: true })
  const numbers = Array.from({ length: 10_000 }, (_, i) => i)
  await caller.addBulk(numbers.map((data) => ({ data, id: `${data}` })))
  const [connections, requests] = [proxy.connections, proxy.requests.length]
  const { signal } = new AbortController()
  const results = Promise.all(numbers.map((id) => caller.result(`${id}`, { signal })))
  await until('nsqd has them', () => nsqd.watchers.watchCount === numbers.length)
  // Ten requests bring the watches, and the next one waits.
  await until('it waits', () => proxy.requests.length > requests + 10)
  assert.deepEqual(proxy.requests.slice(requests), Array<string>(11).fill('/watch'))
  worker.work(({ data }) => data, { concurrency: 500 })
  assert.deepEqual(await results, numbers)
  assert.ok(proxy.connections - connections <= 1)
  assert.equal(nsqd.watchers.watchCount, 0)
})

test('a wait that its caller has ended leaves nothing in nsqd', async (t) => {
  const nsqd = await startNsqd(t)
  await using queue = new Queue('mail', { connection: nsqd.httpAddress, keepResults: true })
  await queue.add(1, { id: 'a' })
  for await (const { state } of queue.watch('a')) if (state === 'waiting') break
  await until('the watch has ended', () => nsqd.watchers.watchCount === 0)
})

test('a queue that closes during a waiting request leaves nothing in nsqd', async (t) => {
  const nsqd = await startNsqd(t)
  await using queue = new Queue('mail', { connection: nsqd.httpAddress, keepResults: true })
  await queue.add(1, { id: 'a' })
  const { mock } = t.mock.method(nsqd.watchers, 'serve')
  const closed = assert.rejects(queue.result('a'), { code: 'ERR_CLOSED' })
  // The first request returns the job's state at once. Between requests, a watcher ends only with its timeout.
  await until('the second request waits', () => mock.callCount() === 2)
  assert.equal(nsqd.watchers.watchCount, 1)
  await Promise.all([queue.close(), closed])
  await until('the wait has ended', () => nsqd.watchers.watchCount === 0)
})

test('a result whose response is lost arrives all the same', async (t) => {
  const nsqd = await startNsqd(t)
  const proxy = await watch(t, nsqd)
  await using queue = new Queue('mail', { connection: proxy.connection, keepResults: true })
  await queue.add(1, { id: 'first' })
  await using worker = new Queue('mail', { connection: nsqd.httpAddress })
  const mayEnd = gate()
  worker.work(({ id }) => (id === 'first' ? id : mayEnd.opened.then(() => id)))
  await queue.result('first')
  await queue.add(1, { id: 'second' })
  const result = queue.result('second')
  await until('it waits', () => nsqd.watchers.watchCount === 1)
  proxy.losses = 1
  mayEnd.open()
  assert.deepEqual([await result, proxy.losses], ['second', 0])
})

for (const losses of [1, 3]) {
  test(`a wait stays with its job after ${losses} lost responses`, async (t) => {
    const nsqd = await startNsqd(t)
    const proxy = await watch(t, nsqd)
    await using caller = new Queue('mail', { connection: proxy.connection, keepResults: true })
    await using other = new Queue('mail', { connection: nsqd.httpAddress })
    const mayEnd = gate()
    other.work(({ data }) => mayEnd.opened.then(() => data))
    await caller.add(1, { id: 'a' })
    await until('it runs', async () => (await other.find('a'))!.state === 'running')
    const result = caller.result('a')
    await until('it waits', () => proxy.requests.filter((one) => one === '/watch').length === 2)
    await other.cancel('a', { running: true })
    await other.add(2, { id: 'a' })
    proxy.losses = losses
    mayEnd.open()
    assert.deepEqual([await result, proxy.losses], [1, 0])
  })
}

test('a wait, a progress and a stop outlast a restart, and a wait ends if nsqd stays away', async (t) => {
  const addresses = {
    httpAddress: `127.0.0.1:${await findFreePort()}`,
    tcpAddress: `127.0.0.1:${await findFreePort()}`,
  }
  const first = await startNsqd(t, 1, addresses)
  const open = (timeoutMs?: number) =>
    new Queue('mail', { connection: first.httpAddress, keepResults: true, timeoutMs }).on(
      'error',
      ignore,
    )
  await using queue = open()
  await using impatient = open(300)
  queue.work(async ({ updateProgress, signal }) => {
    await updateProgress('half')
    await once(signal, 'abort')
  })
  await queue.add(1, { id: 'a' })
  const shows = () => until('progress', async () => (await queue.find('a'))!.progress === 'half')
  await shows()
  const cancelled = assert.rejects(queue.result('a'), { reason: 'cancelled' })
  const unreachable = assert.rejects(impatient.result('a'), { code: 'INCOMPLETE' })
  await until('both wait', () => first.watchers.watchCount === 2)
  await first.close()
  await unreachable
  const second = await startNsqd(t, 1, { ...addresses, dataPath: first.options.dataPath })
  await shows()
  assert.equal(await queue.cancel('a', { running: true }), 'stopping')
  await cancelled
  await Promise.all([queue.close(), impatient.close()])
  await second.close()
})

for (const name of ['partitioned', 'discovered']) {
  test(`results, progress and stops reach each job in the setup "${name}"`, async () => {
    await preload()
    const process = new Process(SEED)
    await process.run(async () => {
      await using setup = await SimulatedSetup.start(process, SETUPS[name]!)
      const options = { connection: setup.queue, keepResults: true }
      await using queue = new Queue<number>('jobs', options).on('warning', ignore)
      const numbers = Array.from({ length: 12 }, (_, i) => i)
      const handle: Parameters<typeof queue.work>[0] = async ({ data, signal, updateProgress }) => {
        await updateProgress(data)
        if (data % 2 === 1) await once(signal, 'abort')
        else await process.loop.sleep(3_000)
        signal.throwIfAborted()
        return data
      }
      const follow = async (data: number): Promise<unknown> => {
        await process.loop.sleep(100 * data)
        const { id } = await queue.add(data)
        for await (const { progress } of queue.watch(id)) if (progress === data) break
        if (data % 2 === 1) assert.equal(await queue.cancel(id, { running: true }), 'stopping')
        return queue.result(id).catch(({ reason }: { reason: unknown }) => reason)
      }
      queue.work(handle, { concurrency: 40 })
      const expected = numbers.map((data) => (data % 2 === 1 ? 'cancelled' : data))
      assert.deepEqual(await Promise.all(numbers.map(follow)), expected)
    })
  })
}

async function inCluster(play: (connection: QueueConnection, process: Process) => Promise<void>) {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, SETUPS['discovered']!)
    await play(setup.queue, process)
  })
}

test('many simultaneous first waits survey the cluster once', (t) =>
  inCluster(async (connection, { loop }) => {
    await using queue = new Queue('jobs', { connection, keepResults: true })
    await queue.add(1, { id: 'a' })
    const { mock } = t.mock.method(SimulatedMachine.prototype, 'request')
    const results = Promise.all(Array.from({ length: 300 }, () => queue.result('a')))
    await loop.sleep(2_000)
    const surveys = mock.calls.filter(({ arguments: [, target] }) => target.startsWith('/stats'))
    assert.ok(surveys.length <= 6, `${surveys.length} requests for /stats`)
    queue.work(() => 7)
    assert.deepEqual(new Set(await results), new Set([7]))
  }))
