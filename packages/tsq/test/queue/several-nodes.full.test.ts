// A queue among several nodes that do not replicate.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { REQUIRED, SERVER_DEFAULTS } from '@tsq/admin/queue-settings'
import type { Nsqd } from '@tsq/nsqd'
import { OutboxJobs } from '@tsq/outbox'
import { SEED, until } from '@tsq/testing'

import { Admin, Consumer, EventBus, Queue } from '../../src/index.ts'
import { preload } from '../contract/simulated/preload.ts'
import { Process } from '../contract/simulated/process.ts'
import { SETUPS, SimulatedSetup } from '../contract/simulated/setups.ts'
import { startNsqd, tsq } from '../support/tsq.ts'
import { collect, gate } from './set-up.ts'

const GOSSIP = { gossipAddress: '127.0.0.1:0' }
const REFUSAL = { code: 'NOT_SUPPORTED', message: /Either name one node, or replicate the topic/ }
const ignore = (): void => {}

async function join(t: TestContext, first: Nsqd): Promise<Nsqd> {
  const second = await startNsqd(t, 2, { ...GOSSIP, gossipJoin: [first.gossip!.address] })
  await until('both are listed', () =>
    [first, second].every(({ gossip }) => gossip!.directory.listed().length === 2),
  )
  return second
}

function naming({ httpAddress: address, tcpAddress }: Nsqd): {
  address: string
  tcpAddress: string
} {
  return { address, tcpAddress }
}

async function inSetup(
  name: string,
  play: (setup: SimulatedSetup, process: Process) => Promise<void>,
): Promise<void> {
  await preload()
  const process = new Process(SEED)
  await process.run(async () => {
    await using setup = await SimulatedSetup.start(process, SETUPS[name]!)
    await play(setup, process)
  })
}

test('a connection that finds two nodes is refused before anything is declared, unless it names one', async (t) => {
  const first = await startNsqd(t, 1, GOSSIP)
  const second = await join(t, first)
  await using spread = new Queue('mail', { connection: first.httpAddress }).on('error', ignore)
  await assert.rejects(spread.add(1), REFUSAL)
  assert.deepEqual([first.broker.list(), second.broker.list()], [[], []])

  await using queue = new Queue('mail', { connection: naming(second) })
  await queue.add(1, { id: 'a' })
  assert.deepEqual([await queue.cancel('a'), await queue.cancel('a')], ['cancelled', 'not_found'])
  assert.equal(first.broker.find('mail'), undefined)

  // Events stay on all nodes, whatever the connection names.
  await using bus = new EventBus({ connection: naming(second) }).on('warning', ignore)
  bus.consume('shop', 'billing', ignore)
  await bus.ready()
  assert.ok(first.broker.find('shop')!.channels.size > 0)
})

test('the nodes of a cluster refuse a queue that is local there', () =>
  inSetup('discovered', async (setup) => {
    await using queue = new Queue('jobs#ephemeral', { connection: setup.queue }).on('error', ignore)
    await assert.rejects(queue.add(1), REFUSAL)
    using admin = new Admin(setup.admin)
    assert.deepEqual((await admin.listTopics()).topics, [])
  }))

test('a second node stops the calls but not the workers, and gets no job', () =>
  inSetup('independent', async (setup, { loop }) => {
    using admin = new Admin(setup.admin)
    const [first, second, third] = setup.machines
    for (const machine of [second!, third!]) await machine.stop()
    await loop.sleep(2_000)
    await using queue = new Queue<number>('jobs', { connection: setup.queue })
    const seen = collect(queue)
    await queue.add(1, { delay: '30s' })
    const reported = once(queue, 'error')
    queue.on('error', ignore)
    await second!.start()
    assert.match(String(await reported), REFUSAL.message)
    await assert.rejects(queue.add(2), REFUSAL)
    await assert.rejects(queue.find('a'), REFUSAL)
    await loop.sleep(40_000)
    assert.deepEqual(seen, [1])
    const { nodes } = await admin.topicSettings('jobs')
    assert.deepEqual(
      nodes.map(({ node }) => node),
      [`${first!.host}:2`],
    )

    await second!.stop()
    await loop.sleep(15_000)
    await queue.add(3)
    await loop.sleep(1_000)
    assert.deepEqual(seen, [1, 3])
  }))

test("the relay keeps a queue's rows in the outbox until it has one node", () =>
  inSetup('independent', async (setup, { loop }) => {
    using admin = new Admin(setup.admin)
    await admin.declare('jobs', 'workers', { settings: REQUIRED, defaults: SERVER_DEFAULTS })
    await new OutboxJobs('jobs', setup.outbox).write(undefined, [
      { action: 'add', id: 'a', body: '1' },
      { action: 'cancel', id: 'b' },
    ])
    assert.equal(await setup.relay(), 2)
    for (const machine of setup.machines.slice(1)) await machine.stop()
    await loop.sleep(2_000)
    assert.equal(await setup.relay(), 0)
  }))

test('with replication, one queue has the jobs that three nodes have kept by themselves', () =>
  inSetup('independent', async (setup, { loop }) => {
    const { machines } = setup
    for (const [i, { host }] of machines.entries()) {
      await using former = new Queue('jobs', { connection: `${host}:2` })
      await former.addBulk([
        { id: `waiting${i}`, data: i },
        { id: `delayed${i}`, data: -1, delay: '1d' },
      ])
    }
    for (const [i, machine] of machines.entries()) {
      await machine.stop()
      machine.joinCluster(11 + i)
      await machine.start()
      await loop.sleep(5_000)
    }
    await loop.sleep(30_000)
    await using queue = new Queue<number>('jobs', { connection: setup.queue }).on('warning', ignore)
    const { waiting, delayed } = await queue.counts()
    assert.deepEqual([waiting, delayed], [3, 3])
    for (const i of machines.keys()) assert.equal(await queue.cancel(`delayed${i}`), 'cancelled')
    const seen = collect(queue)
    await loop.sleep(10_000)
    assert.deepEqual(
      seen.toSorted((a, b) => a - b),
      [0, 1, 2],
    )
  }))

test('tsq drain brings a queue from two nodes to one, with its schedules and its whole rate', async (t) => {
  const staying = await startNsqd(t, 1, GOSSIP)
  const leaving = await join(t, staying)
  for (const nsqd of [staying, leaving]) {
    await using former = new Queue('mail', { connection: naming(nsqd), rate: 1_000 })
    await former.add(nsqd === staying ? 'stays' : 'leaves')
    if (nsqd === leaving) await former.schedule('daily', { cron: '0 9 * * *', data: 1 })
  }
  using admin = new Admin({ lookupd: staying.httpAddress })
  await admin.declare('mail', 'workers', { settings: { rate_nodes: 2 } })

  await using queue = new Queue('mail', { connection: naming(staying) })
  const seen = collect(queue)
  const flag = `--lookupd-http-address=${staying.httpAddress}`
  const { code, out } = await tsq('drain', leaving.httpAddress, '--yes', flag)
  assert.equal(code, 0, out)
  await queue.add('new')
  await using rest = new Queue('mail', { connection: naming(leaving), closeTimeoutMs: 0 }).on(
    'error',
    ignore,
  )
  const left = collect(rest)
  await until('all have run', () => seen.length + left.length === 3)
  assert.deepEqual([seen, left], [['stays', 'new'], ['leaves']])
  assert.notEqual(await queue.findSchedule('daily'), undefined)
  const { nodes } = await admin.channelSettings('mail', 'workers')
  const { settings } = nodes.find(({ node }) => node === staying.httpAddress)!
  assert.deepEqual([settings['rate'], settings['rate_nodes']], ['1000', '1'])
})

test('a worker that connects to a second node takes no more jobs than it can run', async (t) => {
  const first = await startNsqd(t)
  await using queue = new Queue('mail', { connection: first.httpAddress })
  await queue.addBulk([1, 2, 3, 4].map((data) => ({ data })))
  const second = await startNsqd(t)
  await using other = new Queue('mail', { connection: second.httpAddress })
  await other.addBulk([5, 6].map((data) => ({ data })))
  const mayEnd = gate()
  const started: unknown[] = []
  const options = {
    topic: 'mail',
    channel: 'workers',
    leases: true,
    concurrency: 4,
    maxInFlight: 4,
  }
  const consumer = new Consumer({ ...options, nsqd: first.tcpAddress })
  t.after(() => (mayEnd.open(), consumer.close()))
  consumer.run(({ data }) => (started.push(data), mayEnd.opened))
  await until('its slots are taken', () => started.length === 4)
  await consumer.addNsqd(second.tcpAddress)
  const taken: unknown[] = []
  await sleep(100)
  other.work(({ data }) => void taken.push(data))
  await until('an idle worker has the other jobs', () => taken.length === 2)
  await other.addBulk([7, 8].map((data) => ({ data })))
  await until('it has the next ones too', () => taken.length === 4)
  mayEnd.open()
  await other.close()
  await fetch(`http://${second.httpAddress}/pub?topic=mail`, { method: 'POST', body: '9' })
  await until('the first worker takes jobs from the second node', () => started.length === 5)
  await consumer.close()
})
