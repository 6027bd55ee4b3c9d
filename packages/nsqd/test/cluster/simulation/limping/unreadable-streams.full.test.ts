// Claims that rest on a stream's replicas alone, in a cluster without traffic.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { MACHINES } from '@tsq/cluster/testing'
import type { ChannelName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { TOPIC } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import { startMachines } from './scenario.ts'

const termsOf = ({ listening }: SimulatedCluster): number[] =>
  listening.flatMap(({ coordinator }) =>
    Array.from(coordinator.shards.led.values(), (led) => led.term),
  )

test('with a hung disk under the leader of everything, shards move, a backlog is delivered and the catalog changes', async () => {
  const [cluster, { servers, jetStream }] = await startMachines(SEED)
  const { timeline, nodes } = cluster
  const [hung, ...others] = nodes
  hung!.connect({ onClosed: () => undefined }).send('PUB plain\n', 'backlog')
  await timeline.pass(4_000)
  const received: string[] = []
  for (const node of others) {
    const onMessage = (_: string, body: string) => received.push(body)
    node.connect({ onMessage, onClosed: () => undefined }).send('SUB plain all\nRDY 1\n')
  }
  for (const group of jetStream.groups.values()) group.moveTo(servers[0]!)
  hung!.clock.pauseFor(Infinity)
  await timeline.pass(100)
  servers[0]!.disk = 'hung'

  const areLed = () => others.reduce((sum, one) => sum + one.coordinator.shards.led.size, 0) === 3
  assert.ok(await timeline.until(areLed, 19_000), 'the shard moves')
  await timeline.pass(10_000)
  await cluster.change({ kind: 'create', channel: 'late' as ChannelName }, TOPIC, others[0])
  assert.ok(await timeline.until(() => received.length > 0, 25_000), 'the backlog is delivered')
  assert.deepEqual(cluster.history.violations, [])
})

test('after all three machines were cut off from each other, no shard has moved', async () => {
  const [cluster, { paths }] = await startMachines(SEED)
  const { timeline } = cluster
  await timeline.pass(4_000)
  const fault = { state: 'cut', sinceMs: timeline.now, untilMs: timeline.now + 35_000 } as const
  for (const from of MACHINES) {
    for (const to of MACHINES.filter((one) => one !== from)) {
      for (const traffic of ['routes', 'clients'] as const) {
        paths.faults.push({ ...fault, from, to, traffic })
      }
    }
  }
  await timeline.pass(55_000)
  assert.deepEqual(termsOf(cluster), [1, 1, 1])
})

test('while listings are late, nobody asks for the streams of shards that are served', async (t) => {
  const [cluster, { jetStream }] = await startMachines(SEED)
  await cluster.timeline.pass(4_000)
  t.mock.method(jetStream, 'list', () => undefined)
  const { mock } = t.mock.method(jetStream, 'read')
  await cluster.timeline.pass(10_000)
  const groups = mock.calls.map(({ arguments: [, group] }) => group)
  assert.deepEqual(
    groups.filter((group) => group.startsWith('shards')),
    [],
  )
})
