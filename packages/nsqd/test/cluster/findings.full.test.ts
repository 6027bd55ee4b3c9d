// What an operator sees of a simulated cluster's problems: `/stats`, read as `tsq status` and Admin read it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { doAll } from '@tsq/broker'
import { BackupTool, MemoryCatalog } from '@tsq/cluster/testing'
import { clusterFindings, missedNodes, reportOf, statsIn } from '@tsq/admin'
import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { Lags } from '../../src/stats/lag.ts'
import { jsonInSteps } from '../../src/stats/long-text.ts'
import { statsSnapshot } from '../../src/stats/snapshot.ts'
import { backUp } from '../cluster-backup/support.ts'
import { send } from './operator.ts'
import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import { adminOf } from './simulation/rollback/tools.ts'
import { clusterWith, leaderOf, publishTo } from './support.ts'

const FILTER = { topic: undefined, channel: undefined, includeClients: false, includeMemory: false }

function reports({ listening }: SimulatedCluster) {
  return listening.map(({ broker, replication, schedules, clock, name }) => {
    const source = {
      health: 'OK',
      broker,
      topics: broker.list(),
      percentiles: [],
      // These tests are about causes. The simulation judges the symptoms.
      flow: { snapshots: () => [] },
      lags: new Lags(clock),
      replication,
      schedules: { current: schedules?.schedules, failingQueues: [] },
    }
    const text = doAll(
      jsonInSteps(statsSnapshot({ version: '', startTime: 0, ...source } as never, FILTER)),
    )
    return reportOf(name, statsIn(JSON.parse(text.toString())), { sentMs: 0, receivedMs: 0 })
  })
}

const findings = (cluster: SimulatedCluster) => clusterFindings(reports(cluster), [])
const codes = (cluster: SimulatedCluster) => [...new Set(findings(cluster).map(({ code }) => code))]
const lostRecords = ({ listening }: SimulatedCluster) =>
  listening.reduce((sum, { replication }) => sum + replication.totals.lostRecords, 0)

async function withMessage() {
  const cluster = await clusterWith({ partitions: 1 })
  const leader = leaderOf(cluster)!
  assert.ok(await publishTo(cluster, leader, { id: 0, key: 0 }))
  assert.deepEqual([codes(cluster), lostRecords(cluster)], [[], 0])
  return { cluster, timeline: cluster.timeline, leader }
}

test('a lost shard is counted and reported, and so is its local copy until that is moved', async () => {
  const { cluster, timeline, leader } = await withMessage()
  await cluster.nats.shards.delete('0')
  await timeline.pass(15_000)
  assert.deepEqual(codes(cluster).toSorted(), ['MESSAGES_LOST', 'STRANDED_COPY'])
  assert.ok(lostRecords(cluster) > 0)
  leader.files.removeFolder(leader.replication.cluster.strandedFolders[0]!)
  assert.deepEqual(codes(cluster), ['MESSAGES_LOST'])
})

test('no error remains once the copies of all lost shards have been delivered', async () => {
  const cluster = await clusterWith({ partitions: 3 }, { replicateStandby: true })
  const { timeline, listening, nats } = cluster
  for (let id = 0; id < 9; id++) assert.ok(await publishTo(cluster, listening[0]!, { id, key: id }))
  await timeline.pass(5_000)
  nats.shards.byName.clear()
  await timeline.pass(20_000)
  assert.ok(codes(cluster).includes('MESSAGES_LOST'))
  await timeline.wait(adminOf(cluster).deliverStrandedCopies({}))
  assert.deepEqual(
    findings(cluster).filter(({ level }) => level === 'error'),
    [],
  )
})

test('a shard that is lost together with its leader is reported by the next one', async () => {
  const { cluster, timeline, leader } = await withMessage()
  leader.kill()
  await cluster.nats.shards.delete('0')
  await timeline.pass(15_000)
  const lost = findings(cluster).find(({ code }) => code === 'MESSAGES_LOST')
  assert.match(lost!.cause, new RegExp(`lost the partition of topic ${TOPIC} in shard 0`))
  assert.equal(lostRecords(cluster), 1)
})

test('a running node whose stream from 0.9.0 is lost is the only one to report it', async () => {
  const cluster = new SimulatedCluster(SEED)
  for (let i = 0; i < 2; i++) cluster.add(undefined, undefined, { isReleased: true })
  await cluster.timeline.pass(8_000)
  await cluster.nats.nodes.delete(cluster.listening[0]!.replication.streamName!)
  await cluster.timeline.pass(50_000)
  assert.deepEqual([codes(cluster), lostRecords(cluster)], [['COPIES_LOST'], 1])
})

for (const isLost of [true, false]) {
  test(`a topic that a new leader finds in its shard alone is ${isLost ? 'reported once' : 'no loss while the catalog cannot be read'}`, async (t) => {
    const cluster = await clusterWith({ partitions: 1 })
    const { timeline, nats } = cluster
    const leader = leaderOf(cluster)!
    const reads = cluster.listening
      .filter((node) => node !== leader)
      .map(({ coordinator }) =>
        t.mock.method(coordinator.catalog, 'refresh', () => Promise.reject(new Error('no leader'))),
      )
    // Only with the most partitions does it share the first topic's shard.
    const change = { kind: 'set', values: { partitions: 12 } } as const
    leader.coordinator.operations.change('second' as TopicName, change).catch(() => undefined)
    await timeline.pass(4_000)
    leader.kill()
    await timeline.pass(30_000)
    assert.equal(lostRecords(cluster), 0)
    if (isLost) nats.catalog.values.delete('second')
    for (const { mock } of reads) mock.restore()
    await timeline.pass(25_000)
    const counts = cluster.listening.map(({ notes }) => notes.filter((one) => /lacks/.test(one)))
    assert.equal(Math.max(...counts.map(({ length }) => length)), isLost ? 1 : 0)
  })
}

test('a lost catalog is counted, also when a node writes it again', async () => {
  const { cluster, timeline } = await withMessage()
  cluster.nats.catalog = new MemoryCatalog()
  await timeline.pass(8_000)
  assert.deepEqual([codes(cluster), lostRecords(cluster)], [['COPIES_LOST'], 1])
})

test('changes that neither the catalog nor a node has any more are reported', async () => {
  const { cluster, timeline } = await withMessage()
  const older = Object.assign(new MemoryCatalog(), {
    values: new Map(cluster.nats.catalog.values),
    last: cluster.nats.catalog.last,
  })
  await cluster.change({ kind: 'set', values: { ttl: '1h' } })
  for (const node of cluster.listening) node.kill()
  cluster.nats.catalog = older
  cluster.add()
  await timeline.pass(30_000)
  assert.ok(codes(cluster).includes('CHANGES_LOST'), String(codes(cluster)))
  assert.equal(lostRecords(cluster), 1)
})

test('a restore that was interrupted is reported until it has been run again', async () => {
  const { cluster, timeline } = await withMessage()
  const { file } = await backUp(cluster)
  const tool = new BackupTool(cluster.nats)
  void tool.restore(file, { replaces: true, onProgress: () => tool.kill() })
  await timeline.pass(25_000)
  assert.deepEqual(codes(cluster), ['RESTORING'])
  await timeline.wait(new BackupTool(cluster.nats).restore(file), 60_000)
  assert.deepEqual(codes(cluster), [])
})

test('a publish that failed before an unfinished restore is not blamed on NATS', async () => {
  const { cluster, timeline, leader } = await withMessage()
  const { file } = await backUp(cluster)
  const tool = new BackupTool(cluster.nats)
  void tool.restore(file, { replaces: true, onProgress: () => tool.kill() })
  await timeline.pass(25_000)
  const all = reports(cluster)
  const { partitions } = all.find(({ address }) => address !== leader.name)!.topics.get(TOPIC)!
  Object.assign(partitions![0]!, { stalled_ms: 15_000, stalled_because: 'exiting' })
  assert.deepEqual(
    clusterFindings(all, []).map(({ code }) => code),
    ['RESTORING'],
  )
})

test('a leader that can send and not receive is reported, until that ends', async () => {
  const { cluster, timeline, leader } = await withMessage()
  leader.link.deafUntilMs = timeline.now + 7_000
  await timeline.pass(6_000)
  assert.ok(codes(cluster).includes('NO_QUORUM'), String(codes(cluster)))
  await timeline.pass(5_000)
  assert.deepEqual(codes(cluster), [])
})

test('a node whose publishes are not confirmed is reported as stalled', async () => {
  const { cluster, timeline, leader } = await withMessage()
  leader.coordinator.shards.led.get(0)!.append = () => new Promise(() => undefined)
  const other = cluster.listening.find((one) => one !== leader)!
  assert.equal(await publishTo(cluster, other, { id: 1, key: 0 }), false)
  const [stalled] = findings(cluster)
  assert.match(stalled!.cause, new RegExp(`has been stalled on ${other.name} for`))
  await timeline.pass(31_000)
  assert.deepEqual(codes(cluster), [])
})

test('a pause for a new partition count is reported with the command that ends it', async () => {
  const { cluster, timeline, leader } = await withMessage()
  void send(leader, '/topic/settings?max_pause=30m', { settings: { partitions: 4 } })
  await timeline.pass(3_000)
  const [finding, ...more] = findings(cluster)
  assert.match(
    finding!.cause,
    /changing from 1 to 4 partitions: publishes have been refused for 3 s/,
  )
  assert.match(finding!.next, /tsq topic set \w+ partitions=1$/)
  assert.deepEqual(more, [])
})

test('a schedule that cannot publish is reported', async () => {
  const cluster = new SimulatedCluster(SEED)
  cluster.hasSchedules = true
  const node = cluster.add()
  const { timeline } = cluster
  await timeline.until(() => node.schedules !== undefined, 10_000)
  await cluster.change({ kind: 'set', values: { partitions: 1, max_depth: 1 } })
  const definition = { topic: TOPIC, every: '1s', body: 'tick' }
  await timeline.wait(node.schedules!.schedules.set({ name: 'tick' }, definition))
  await timeline.pass(6_000)
  assert.match(findings(cluster)[0]!.cause, /^schedule tick cannot publish to \w+: .*max_depth/)
  await cluster.change({ kind: 'set', values: { max_depth: null } })
  await timeline.pass(12_000)
  assert.deepEqual(codes(cluster), [])
})

test('a stopped or killed node is absent until it is back, and a drained one is not', async () => {
  const cluster = await SimulatedCluster.start(SEED, 3, 0, false)
  const { timeline } = cluster
  const missed = () => {
    const all = reports(cluster).map(({ replication }) => replication)
    return missedNodes(all, true).map(({ node }) => node)
  }
  await timeline.pass(4_000)
  const [, away, drained] = cluster.listening
  assert.deepEqual(missed(), [])
  await timeline.wait(away!.stop())
  assert.deepEqual(missed(), [away!.name])
  await timeline.pass(12_000)
  assert.deepEqual([missed(), codes(cluster)], [[away!.name], ['NODE_ABSENT']])
  const back = cluster.restart(away!)
  await timeline.pass(5_000)
  drained!.broker.isDraining = true
  await timeline.wait(drained!.stop())
  await timeline.pass(12_000)
  assert.deepEqual([missed(), codes(cluster)], [[], []])
  back.kill()
  await timeline.pass(30_000)
  assert.deepEqual([missed(), findings(cluster)[0]!.level], [[back.name], 'warning'])
  await timeline.pass(300_000)
  assert.deepEqual([missed(), findings(cluster)[0]!.level], [[], 'done'])
})

test('a standby that is behind or missing is reported, with the reason', async () => {
  const cluster = await clusterWith({ partitions: 1 }, { replicateStandby: true })
  const { timeline } = cluster
  const leader = leaderOf(cluster)!
  const others = cluster.listening.filter((node) => node !== leader)
  const standby = () =>
    reports(cluster).flatMap(({ topics }) => topics.get(TOPIC)!.partitions![0]!.standby ?? [])[0]!
  await timeline.pass(4_000)
  assert.deepEqual([standby().state, codes(cluster)], ['following', []])
  assert.ok(standby().lag_ms <= 3_000)

  for (const { link } of others) link.readDelayMs = Infinity
  await timeline.pass(12_000)
  assert.deepEqual(codes(cluster), ['STANDBY_BEHIND'])

  for (const { nodeId } of others) cluster.diskOf(nodeId).fill(150_000_000)
  await timeline.pass(5_000)
  assert.deepEqual([standby().state, standby().address], ['none', null])
  assert.deepEqual(codes(cluster), ['NO_STANDBY'])
  assert.match(findings(cluster)[0]!.cause, /^shard 0 \(\w+\) .*: too little disk space; .*space$/)
})
