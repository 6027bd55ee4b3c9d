import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import { FAULTS } from '../simulation/limping/faults.ts'
import { startMachines } from '../simulation/limping/scenario.ts'

const loads = ({ nodes }: SimulatedCluster) =>
  nodes.map(({ coordinator }) => coordinator.shards.led.size)

test('a slow machine leaves its shard and its consumers to the others, and still takes publishes', async () => {
  const [cluster, machines] = await startMachines(SEED)
  const { timeline, nodes } = cluster
  const node = nodes[0]!
  let closed = 0
  node.connect({ onClosed: () => closed++ }).send(`SUB ${TOPIC} all\nRDY 1\n`)
  await timeline.pass(4_000)
  FAULTS['machine: slow']!.begin({ cluster, machines, node, ms: 30_000 })
  await timeline.pass(25_000)
  assert.deepEqual(
    nodes.map(({ replication }) => replication.whyNotDelivering),
    ['much slower than the other nodes', undefined, undefined],
  )
  assert.deepEqual(
    [loads(cluster)[0], closed, node.coordinator.routing.refusal()],
    [0, 1, undefined],
  )
  await timeline.pass(40_000)
  assert.deepEqual([loads(cluster)[0], node.replication.whyNotDelivering], [0, undefined])
  await timeline.pass(60_000)
  assert.deepEqual(loads(cluster), [1, 1, 1])
})

test('what a closed consumer had from the shard of a slow node does not wait for its timeout', async () => {
  const [cluster, machines] = await startMachines(SEED, false, 1)
  const { timeline, nodes } = cluster
  const [node, other] = [nodes[0]!, nodes[1]!]
  const received = new Set<string>()
  // It reconnects for as long as the node has its shard, and so has messages at the handover.
  const subscribe = (): void => {
    if (loads(cluster)[0] === 0) return
    node
      .connect({ onClosed: () => void timeline.after(1, subscribe) })
      .send(`SUB ${TOPIC} all\nRDY 20\n`)
  }
  subscribe()
  for (let id = 0; id < 12; id++) {
    other.connect({ onClosed() {} }).send(`PUB ${TOPIC}\n`, JSON.stringify({ id, key: id }))
  }
  await timeline.pass(4_000)
  FAULTS['machine: slow']!.begin({ cluster, machines, node, ms: 50_000 })
  assert.ok(await timeline.until(() => loads(cluster)[0] === 0, 20_000))
  const onMessage = (id: string): void => {
    received.add(id)
    consumer.send(`FIN ${id}\n`)
  }
  const consumer = other.connect({ onMessage, onClosed() {} })
  consumer.send(`SUB ${TOPIC} all\nRDY 20\n`)
  await timeline.until(() => received.size === 12, 15_000)
  assert.equal(received.size, 12)
})

test('a process that stutters hands its shard over in the moments in which it runs', async () => {
  const [cluster, machines] = await startMachines(SEED)
  const node = cluster.nodes[0]!
  await cluster.timeline.pass(4_000)
  FAULTS["nsqd's process: stuttering"]!.begin({ cluster, machines, node, ms: 40_000 })
  await cluster.timeline.pass(22_000)
  assert.deepEqual([loads(cluster)[0], loads(cluster).toSorted((a, b) => a - b)], [0, [0, 1, 2]])
})

test('a node hands its shard over although every request to the successor is slow', async () => {
  const [cluster, machines] = await startMachines(SEED)
  const node = cluster.nodes[0]!
  await cluster.timeline.pass(4_000)
  FAULTS['machine: slow']!.begin({ cluster, machines, node, ms: 30_000 })
  // With a single node left to take shards, none counts as slow.
  for (const { broker } of cluster.nodes.slice(0, 2)) broker.isDraining = true
  assert.ok(await cluster.timeline.until(() => loads(cluster)[0] === 0, 25_000))
})

test('the successor takes a shard that a slow node neither serves nor releases', async () => {
  const [cluster, machines] = await startMachines(SEED)
  const { timeline, nodes } = cluster
  const node = nodes[0]!
  await timeline.pass(4_000)
  const [led] = node.coordinator.shards.led.values()
  // Its heartbeats and announcements continue.
  led!.release = async () => {
    Object.defineProperty(led, 'isOpen', { value: false })
    await new Promise(() => undefined)
  }
  FAULTS["nsqd's process: stuttering"]!.begin({ cluster, machines, node, ms: 60_000 })
  const isTaken = () =>
    nodes.slice(1).some(({ coordinator }) => coordinator.shards.led.has(led!.shard))
  assert.ok(await timeline.until(isTaken, 25_000))
})

test('the leaders take back what a slow node has fetched, once', async () => {
  const [cluster, machines] = await startMachines(SEED)
  const { timeline, nodes } = cluster
  const node = nodes[0]!
  node.coordinator.shards.standsDown = () => true
  await timeline.until(() => loads(cluster)[0] === 0, 25_000)
  // As if the leader never learned that the consumer has left.
  Object.defineProperty(node.coordinator.pace, 'closesConsumers', { value: false })
  let deliveries = 0
  node.connect({ onMessage: () => deliveries++, onClosed() {} }).send(`SUB ${TOPIC} all\nRDY 9\n`)
  await timeline.pass(4_000)
  nodes[1]!.connect({ onClosed() {} }).send(`PUB ${TOPIC}\n`, '{"id":1,"key":1}')
  assert.ok(await timeline.until(() => deliveries === 1, 4_000))
  FAULTS['machine: slow']!.begin({ cluster, machines, node, ms: 50_000 })
  await timeline.pass(25_000)
  assert.equal(deliveries, 2)
  await timeline.pass(20_000)
  assert.equal(deliveries, 2)
})

test("a shard whose writes stall is lacking on every node, so its leader's clients stay", async () => {
  const [cluster, { servers, jetStream }] = await startMachines(SEED)
  const { timeline, nodes } = cluster
  await timeline.pass(4_000)
  for (const group of jetStream.groups.values()) group.moveTo(servers[0]!)
  for (const server of servers.slice(1)) server.disk = 'hung'
  await timeline.pass(9_000)
  assert.deepEqual(
    nodes.map(({ coordinator }) => coordinator.reach.lacking.length),
    [3, 3, 3],
  )
})

test('a draining node sends only the keys of partitioned topics elsewhere', async () => {
  const [{ timeline, nodes }] = await startMachines(SEED)
  const node = nodes[0]!
  const errors: string[] = []
  node.broker.isDraining = true
  for (const topic of [TOPIC, 'plain']) {
    const onError = (text: string) => errors.push(text)
    node.connect({ onError, onClosed() {} }).send(`PUB ${topic}\n`, '{"id":1,"key":1}')
    await timeline.pass(100)
  }
  assert.deepEqual(errors, [
    'E_PUB_FAILED PUB failed draining [USE_ANOTHER_NODE]',
    'E_PUB_FAILED PUB failed draining',
  ])
})

test('a consumer that its node keeps turning away does not count as crashed', async () => {
  const [{ timeline, nodes, history }] = await startMachines(SEED)
  const node = nodes[0]!
  let received = 0
  const subscribe = (): void => {
    received = 0
    node
      .connect({ onMessage: () => void received++, onClosed() {} })
      .send(`SUB ${TOPIC} all\nRDY 20\n`)
  }
  subscribe()
  await timeline.pass(2_000)
  for (let key = 0; key < 12; key++) {
    node
      .connect({ onClosed() {} })
      .send(`PUB ${TOPIC}\n`, history.send(`${key}`, true, false, 0).body)
  }
  const { reachWatch } = node.coordinator
  reachWatch.tick = async () => undefined
  for (let round = 0; round < 4; round++) {
    await timeline.pass(2_000)
    assert.equal(received, 12, `in round ${round}`)
    reachWatch.isCutOff = true
    await timeline.pass(1_500)
    reachWatch.isCutOff = false
    subscribe()
  }
})
