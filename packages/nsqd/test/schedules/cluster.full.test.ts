// Single situations on the simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'
import { emptyDisk } from '@tsq/cluster/testing'
import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { parseDefinition } from '../../src/schedules/definition.ts'
import { ScheduleService } from '../../src/schedules/service.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { leaderOf } from '../cluster/support.ts'
import { NO_SCHEDULE_CALLS } from '../support/schedule-calls.ts'
import { collect, schedulesOf, startWithSchedules } from './simulation/scenario.ts'

const JOB = { name: 'job' }
const GIVEN = { topic: 'ticks', body: '{"key":{{due_ms}}}', every: '1s' }

function assertEachOnce(ids: Map<number, Set<string>>, atLeast: number): void {
  const times = [...ids.keys()].toSorted((a, b) => a - b)
  assert.ok(times.length >= atLeast, `${times.length} runs`)
  assert.deepEqual(
    times,
    times.map((_, i) => times[0]! + i * 1_000),
  )
  assert.deepEqual(
    times.filter((ms) => ids.get(ms)!.size > 1),
    [],
  )
}

test('a schedule in the configuration of every node publishes once', async () => {
  const cluster = new SimulatedCluster(SEED)
  const configured = new Map([['job', parseDefinition(GIVEN, 100, 0)]])
  for (let i = 0; i < 3; i++) cluster.add().startSchedules(configured)
  const ids = collect(cluster, 'ticks')
  await cluster.timeline.pass(20_000)
  assertEachOnce(ids, 17)
})

test('a node cannot change a schedule that another has in its configuration', async () => {
  const cluster = new SimulatedCluster(SEED)
  const { timeline } = cluster
  cluster.add().startSchedules(new Map([['job', parseDefinition(GIVEN, 100, 0)]]))
  cluster.add().startSchedules(new Map())
  await timeline.pass(10_000)
  const other = schedulesOf(cluster.nodes[1]!)
  const slower = { ...GIVEN, every: '1h' }
  await assert.rejects(timeline.wait(other.set(JOB, slower)), { code: 'SCHEDULE_CONFLICT' })
  const same = await timeline.wait(other.set(JOB, GIVEN))
  assert.deepEqual([same.changed, same.configured], [false, true])
  await timeline.wait(other.delete(JOB))
  assert.equal((await timeline.wait(other.set(JOB, slower))).configured, false)
})

test('a request that precedes the start of the schedules is served', async () => {
  const cluster = await SimulatedCluster.start(SEED, 1)
  const { broker, files, replication } = cluster.nodes[0]!
  const options = { dataPath: '/data', maxMsgSize: 100 }
  const context = { options, broker, files, replication, configured: new Map(), address: () => '' }
  const schedules = await new ScheduleService({ ...context, ask: NO_SCHEDULE_CALLS }).open()
  assert.deepEqual(await cluster.timeline.wait(schedules.list()), [])
})

test('every instance can set the first schedule while its store is still being created', async (t) => {
  const cluster = await startWithSchedules(SEED)
  const { timeline } = cluster
  const put = t.mock.method(cluster.nats.schedules, 'put', () => {
    throw new Error('no responders')
  })
  const setting = Promise.all(cluster.nodes.map((node) => schedulesOf(node).set(JOB, GIVEN)))
  setting.catch(() => undefined)
  await timeline.pass(3_000)
  assert.ok(put.mock.callCount() > 0)
  put.mock.restore()
  const results = await timeline.wait(setting)
  assert.equal(results.filter(({ changed }) => changed).length, 1)
})

for (const lost of ['read', 'write', 'response'] as const) {
  test(`every call succeeds, and takes effect once, although NATS loses a ${lost}`, async (t) => {
    const cluster = await startWithSchedules(SEED)
    const { timeline, nats } = cluster
    const ids = collect(cluster, 'ticks')
    const schedules = schedulesOf(cluster.nodes[0]!)
    const store = cluster.nodes[0]!.coordinator.transport.schedules
    const method = lost === 'read' ? 'firstFrom' : 'put'
    const despiteLoss = async <T>(call: () => Promise<T>): Promise<T> => {
      const lose = (...args: Parameters<typeof store.put>): Promise<never> => {
        if (lost === 'response') nats.schedules.put(...args)
        return new Promise(() => undefined)
      }
      const { mock } = t.mock.method(store, method, lose, { times: 1 })
      const result = await timeline.wait(call())
      assert.equal(mock.callCount(), 1)
      await timeline.pass(6_000)
      return result
    }
    await despiteLoss(() => schedules.set(JOB, { ...GIVEN, every: '1000h' }))
    if (lost === 'read') {
      assert.equal((await despiteLoss(() => schedules.list())).length, 1)
      assert.equal((await despiteLoss(() => schedules.get(JOB))).name, 'job')
      assert.equal((await despiteLoss(() => schedules.definitionOf('job')))?.everyMs, 3_600_000_000)
    }
    assert.ok((await despiteLoss(() => schedules.setPaused(JOB, true))).paused)
    // The owner polls every 3 s, so it runs some of these before the repetition and some after it.
    for (let runs = 1; runs <= 4; runs++) {
      await despiteLoss(() => schedules.run(JOB))
      assert.equal(ids.size, runs)
    }
    await despiteLoss(() => schedules.delete(JOB))
    await assert.rejects(timeline.wait(schedules.delete(JOB)), { code: 'SCHEDULE_NOT_FOUND' })
  })
}

test('any node pauses, runs and deletes it', async () => {
  const cluster = await startWithSchedules(SEED)
  const { timeline } = cluster
  const ids = collect(cluster, 'ticks')
  await timeline.wait(schedulesOf(cluster.nodes[0]!).set(JOB, GIVEN))
  await timeline.pass(12_000)
  const other = schedulesOf(cluster.nodes.find((node) => node !== leaderOf(cluster))!)
  assert.equal((await timeline.wait(other.setPaused(JOB, true))).owner, leaderOf(cluster)!.name)
  await timeline.pass(1_000)
  const count = ids.size
  assert.equal((await timeline.wait(other.run(JOB))).requested, 0)
  await timeline.pass(3_000)
  await timeline.wait(other.delete(JOB))
  await timeline.pass(3_000)
  assert.equal(ids.size, count + 1)
  assert.deepEqual(cluster.history.violations, [])
})

test('deleting the topic deletes its scheduled messages', async () => {
  const cluster = await startWithSchedules(SEED)
  const { timeline } = cluster
  const schedules = schedulesOf(cluster.nodes[0]!)
  await timeline.wait(schedules.set(JOB, GIVEN))
  await timeline.pass(12_000)
  await timeline.wait(schedules.delete(JOB))
  await timeline.pass(1_000)
  const depths = () =>
    cluster.nodes.flatMap(({ broker }) => broker.find('ticks')?.stats().depth ?? [])
  assert.ok(Math.max(...depths()) > 10)
  await cluster.change({ kind: 'delete' }, 'ticks')
  await timeline.pass(3_000)
  assert.deepEqual(depths(), [])
})

test('a schedule creates a deleted topic again, with one partition', async () => {
  const cluster = await startWithSchedules(SEED)
  const { timeline, nodes } = cluster
  await timeline.wait(schedulesOf(nodes[0]!).set(JOB, GIVEN))
  for (const values of [{}, { partitions: 3 }]) {
    await cluster.change({ kind: 'set', values }, 'ticks')
    await timeline.pass(5_000)
    await cluster.change({ kind: 'delete' }, 'ticks')
    await timeline.pass(10_000)
    assert.equal(nodes[0]!.coordinator.catalog.get('ticks')!.layout?.partitions.length, 1)
  }
  const ids = collect(cluster, 'ticks')
  await timeline.pass(15_000)
  assertEachOnce(ids, 20)
})

test('the messages of a deleted schedule are delivered after a restart of every node', async () => {
  const cluster = await startWithSchedules(SEED)
  const { timeline } = cluster
  await timeline.wait(schedulesOf(cluster.nodes[0]!).set(JOB, GIVEN))
  await timeline.pass(12_000)
  await timeline.wait(schedulesOf(cluster.nodes[0]!).delete(JOB))
  await timeline.pass(1_000)
  const { nodes } = cluster
  for (const node of nodes) node.kill()
  for (const node of nodes) cluster.restart(node)
  const ids = collect(cluster, 'ticks')
  await timeline.pass(30_000)
  assertEachOnce(ids, 11)
})

test('a topic that is partitioned later keeps every run', async () => {
  const cluster = await startWithSchedules(SEED)
  const { timeline } = cluster
  await cluster.change({ kind: 'create', channel: 'workers' as ChannelName }, 'ticks')
  const ids = collect(cluster, 'ticks')
  await timeline.wait(schedulesOf(cluster.nodes[0]!).set(JOB, GIVEN))
  await timeline.pass(10_000)
  await cluster.change({ kind: 'set', values: { partitions: 3, order_by: 'json:/key' } }, 'ticks')
  await timeline.pass(15_000)
  assertEachOnce(ids, 23)
  assert.deepEqual(cluster.history.violations, [])
})

test("a node's own schedules move to the cluster when it starts to replicate", async () => {
  const cluster = await startWithSchedules(SEED)
  const files = emptyDisk()
  const clock = new ManualClock(cluster.nodes[0]!.clock.wallMs())
  const broker = new MemoryBroker({ nodeId: 9 }, files, clock)
  const options = { dataPath: '/data', maxMsgSize: 100 }
  const alone = new ScheduleService({
    options,
    broker,
    files,
    configured: new Map(),
    address: () => '',
    ask: NO_SCHEDULE_CALLS,
  })
  const setting = (await alone.open()).set(JOB, GIVEN)
  await cluster.timeline.until(() => (clock.run(), false), 1_000)
  await setting
  const node = cluster.add(9, files.afterKill())
  const ids = collect(cluster, 'ticks')
  await cluster.timeline.pass(15_000)
  assertEachOnce(ids, 13)
  assert.deepEqual(node.files.list('/data/topics/.schedules'), [])
})
