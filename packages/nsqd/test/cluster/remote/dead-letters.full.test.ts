// A consumer of a dead-letter topic gets all dead letters on any node, as it does on a single nsqd.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { joinedWorld } from '../growing/world.ts'
import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { CHANNEL, clusterWith, leaderOf, publishTo, subscribe } from '../support.ts'

const DEAD = `${TOPIC}.${CHANNEL}.dead`
const ALERTS = 'alerts' as ChannelName

/** Returns the list to which the ids of the finished letters are added. */
function alertsOn(node: SimulatedNode) {
  const ids: number[] = []
  const connection = node.connect({
    onMessage: (id, letter) => {
      ids.push(Number(/letter-(\d+)/.exec(letter)![1]))
      connection.send(`FIN ${id}\n`)
    },
    onClosed: () => undefined,
  })
  connection.send(`SUB ${DEAD} ${ALERTS}\nRDY 1\n`)
  return { ids, connection }
}

async function fail(cluster: SimulatedCluster, ids: readonly number[]): Promise<void> {
  for (const id of ids)
    assert.ok(
      await publishTo(cluster, cluster.listening[0]!, { id, key: id, padding: `letter-${id}` }),
    )
  await cluster.timeline.pass(3_000)
}

async function failingWith(partitions: number) {
  const cluster = await clusterWith({ partitions, max_attempts: 1 }, {}, false)
  subscribe(cluster, ({ respond }) => respond('REQ'))
  const leader = leaderOf(cluster)!
  return { cluster, leader, other: cluster.listening.find((node) => node !== leader)! }
}

for (const partitions of [1, 3]) {
  test(`one connection gets each dead letter of ${partitions} partitions once`, async () => {
    const { cluster, other } = await failingWith(partitions)
    const { ids } = alertsOn(other)
    await cluster.timeline.pass(100)
    await fail(cluster, [1, 2, 3, 4, 5, 6])
    await cluster.timeline.pass(10_000)
    assert.deepEqual(
      ids.toSorted((a, b) => a - b),
      [1, 2, 3, 4, 5, 6],
    )
  })
}

test('the channel outlasts a failover before the first letter, while its consumer is away', async () => {
  const { cluster, leader, other } = await failingWith(1)
  const { connection } = alertsOn(other)
  await cluster.timeline.pass(2_000)
  connection.destroy()
  leader.kill()
  other.kill()
  cluster.add()
  await cluster.timeline.pass(30_000)
  await fail(cluster, [1])
  const { ids } = alertsOn(cluster.listening.at(-1)!)
  await cluster.timeline.pass(3_000)
  assert.deepEqual(ids, [1])
})

test('a watch does not bring back a channel that was deleted on the leader', async () => {
  const { cluster, leader, other } = await failingWith(1)
  alertsOn(other)
  await cluster.timeline.pass(1_000)
  const topic = leader.broker.find(DEAD)!
  topic.deleteChannel(ALERTS)
  await cluster.timeline.pass(7_000)
  assert.deepEqual([...topic.channels.keys()], ['kept'])
})

test('an HTTP consumer receives and finishes a dead letter on every node', async () => {
  const world = await joinedWorld()
  await world.set({ partitions: 1, max_attempts: 1 }, 'e')
  const receive = async (machine: typeof world.a, query: string, wait = '5s') =>
    (await world.must(machine, `POST /receive?${query}&wait=${wait}`)).messages
  await receive(world.a, 'topic=e&channel=c', '0')
  for (const [i, machine] of [world.a, world.b, world.c].entries()) {
    const alerts = `topic=e.c.dead&channel=alerts${i}`
    assert.deepEqual(await receive(machine, alerts, '1s'), [])
    await world.must(machine, 'POST /pub?topic=e')
    await world.must(
      machine,
      `POST /requeue?token=${(await receive(machine, 'topic=e&channel=c'))[0]!.token}`,
    )
    await world.must(machine, `POST /finish?token=${(await receive(machine, alerts))[0]!.token}`)
    const { waiting, in_flight: inFlight } = await world.must(
      machine,
      `GET /channel/counts?${alerts}&cluster=true`,
    )
    assert.deepEqual([waiting, inFlight], [0, 0])
  }
})
