import assert from 'node:assert/strict'
import path from 'node:path'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { startMachines } from '../simulation/limping/scenario.ts'
import { clusterWith, leaderOf } from '../support.ts'

test('neither a takeover nor a new partition syncs a file of the local copy', async (t) => {
  const cluster = await clusterWith({ partitions: 1 })
  const spies = cluster.nodes.map(({ disk }) => t.mock.method(disk, 'replaceInSteps'))
  await cluster.change({ kind: 'set', values: { partitions: 2 } })
  leaderOf(cluster)!.kill()
  assert.ok(await cluster.timeline.until(() => leaderOf(cluster) !== undefined, 10_000))
  const writes = spies
    .flatMap(({ mock }) => mock.calls.map((call) => call.arguments))
    .filter(([file]) => file.includes('/shards/'))
  assert.ok(writes.some(([file]) => file.endsWith('settings.json')))
  assert.deepEqual(
    writes.filter(([, , sync]) => sync).map(([file]) => file),
    [],
  )
})

test('the handover of an idle partition writes no file at its leader, and each file once at its successor', async (t) => {
  const cluster = await clusterWith({ partitions: 1 })
  await cluster.timeline.pass(3_000)
  const leader = leaderOf(cluster)!
  const spies = new Map(
    cluster.nodes.map((node) => [node, t.mock.method(node.disk, 'replaceInSteps')]),
  )
  await cluster.timeline.wait(leader.stop())
  await cluster.timeline.pass(3_000)
  const written = [leader, leaderOf(cluster)!].map((node) =>
    spies
      .get(node)!
      .mock.calls.map((call) => call.arguments[0])
      .filter((file) => file.includes('/shards/'))
      .map((file) => path.basename(file)),
  )
  assert.deepEqual(written[0], [])
  assert.deepEqual(written[1]!.toSorted(), [
    '.acknowledged',
    'c.channel',
    'settings.json',
    'topic.json',
  ])
})

test('after a full restart, only the successor reads a shard, and does so before its claim is due', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { nodes, timeline } = cluster
  for (const node of nodes) node.kill()
  for (const node of nodes) cluster.restart(node)
  await timeline.pass(3_500)
  assert.equal(leaderOf(cluster), undefined)
  const readers = cluster.nodes.filter(({ files }) =>
    files.list('/data/shards').includes('+new-0-0'),
  )
  cluster.nats.shards.read = () => new Promise(() => undefined)
  await timeline.pass(4_000)
  assert.deepEqual(
    readers.map(({ name }) => name),
    [leaderOf(cluster)?.name],
  )
})

test('a node that is short of CPU time while it restores a shard keeps its shards', async () => {
  const [cluster] = await startMachines(SEED)
  const { timeline, nodes, nats } = cluster
  await timeline.pass(15_000)
  const { shards } = nats
  const read = shards.read.bind(shards)
  const endMs = timeline.now + 30_000
  shards.read = async (...args) => {
    await new Promise<void>((resolve) =>
      timeline.after(Math.min(2_000, Math.max(endMs - timeline.now, 0)), resolve),
    )
    return (await read(...args)).slice(0, timeline.now < endMs ? 1 : undefined)
  }
  nodes[0]!.kill()
  cluster.restart(nodes[0]!)
  let busySeconds = 0
  while (timeline.now < endMs + 10_000) {
    for (const { coordinator, clock } of cluster.listening) {
      assert.equal(coordinator.pace!.isSlow, false)
      if (![...coordinator.shards.led.values()].some(({ state }) => state === 'restoring')) continue
      clock.pauseFor(900)
      busySeconds += 1
    }
    await timeline.pass(1_000)
  }
  assert.ok(busySeconds > 15, `it was busy for ${busySeconds} s`)
  const terms = cluster.listening.flatMap(({ coordinator }) => coordinator.shards.status)
  assert.deepEqual(
    terms.map(({ term }) => term).toSorted((a, b) => a - b),
    [1, 1, 2],
  )
})

test('a node that starts does not announce itself once for each topic', async (t) => {
  const cluster = await clusterWith({ partitions: 1 })
  for (let i = 0; i < 20; i++) await cluster.change({ kind: 'create' }, `other-${i}`)
  cluster.nodes[0]!.kill()
  const node = cluster.restart(cluster.nodes[0]!)
  const { mock } = t.mock.method(node.link, 'publish')
  assert.ok(await cluster.timeline.until(() => node.isListening, 10_000))
  await cluster.timeline.pass(100)
  const count = mock.calls.filter((call) => call.arguments[0] === 'status').length
  assert.ok(count > 0 && count < 10, `${count} announcements`)
})
