// Two of three machines return after an outage. NATS then creates no stream, so the nodes must do without.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ReplicatedCluster, type ReplicatedNode } from '@tsq/testing/cluster'

import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

test('a late node rejoins while a NATS server is missing, and its publishes outlast it', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  await using cluster = await ReplicatedCluster.start({ natsServer })
  const [early, late] = cluster.nodes as [ReplicatedNode, ReplicatedNode]
  const { nats } = cluster

  await cluster.withLogs(async () => {
    await cluster.createPartitioned('invoices', { partitions: 2 }, ['ledger'])
    await cluster.createTopic('orders', ['billing'])
    await Promise.all(cluster.nodes.map((node) => node.end('SIGKILL')))
    await Promise.all(nats.servers.map((server) => server.kill()))
    for (const server of nats.servers.slice(0, 2)) server.start()
    await early.restart()
    const leadsAlone = async (): Promise<boolean> => (await cluster.leaders('orders'))[0] === early
    await cluster.until('the early node leads', leadsAlone)

    await late.restart()
    await cluster.until('it has rejoined', async () => (await late.replication())?.state === 'open')
    await late.publish('invoices', 'one')
    await late.publish('orders', 'two')
    await late.lose()
    assert.equal((await early.channel('orders', 'billing'))?.depth, 1)
  })
})
