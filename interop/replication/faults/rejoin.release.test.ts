// Two of three machines return after an outage, and one nsqd is late. NATS then creates no stream for it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ReplicatedCluster, type ReplicatedNode } from '@tsq/testing/cluster'

import { buildNatsServer } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'

test('an adopted node takes its stream back, and the other kept stream goes when the third server returns', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  await using cluster = await ReplicatedCluster.start({ natsServer })
  const [early, late, absent] = cluster.nodes as [ReplicatedNode, ReplicatedNode, ReplicatedNode]
  const { nats } = cluster
  const lateStream = (await late.replication())!.home
  const absentStream = (await absent.replication())!.home
  const logged = (text: string) => cluster.until(text, () => early.output.includes(text), 90_000)

  await cluster.withLogs(async () => {
    await cluster.createPartitioned('invoices', { partitions: 2 }, ['ledger'])
    await cluster.createTopic('orders', ['billing'])
    await Promise.all(cluster.nodes.map((node) => node.end('SIGKILL')))
    await Promise.all(nats.servers.map((server) => server.kill()))
    for (const server of nats.servers.slice(0, 2)) server.start()
    await early.restart()
    await logged(`${lateStream} is settled, and kept`)
    await logged(`${absentStream} is settled, and kept`)

    await late.restart()
    await cluster.until('it has rejoined', async () => (await late.replication())?.state === 'open')
    assert.equal((await late.replication())!.home, lateStream)
    await late.publish('invoices', 'one')
    await late.publish('orders', 'two')

    await nats.start()
    await logged(`${absentStream} is settled and deleted`)
    await late.end('SIGKILL')
    const isAdopted = async () => (await early.channel('orders', 'billing'))?.depth === 1
    await cluster.until('its new message is adopted', isAdopted)
  })
})
