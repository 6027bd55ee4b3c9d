// A copy of a channel of a partitioned topic, whose settings and channels are in the catalog.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { Admin } from '@tsq/admin/api'
import { Nsqd } from '@tsq/nsqd'
import { NatsCluster, TempFolder, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 60_000, everyMs: 50 }
const COUNT = 30
const SETTINGS = { order_by: 'off', fair_by: 'json:/tenant', max_per_key: 2 }

test("a copy of a partitioned topic's channel has its backlog and settings on every node", async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  using folder = new TempFolder('partition-copy')
  const nodes: Nsqd[] = []
  const addNode = async (nodeId: number) => {
    const node = await Nsqd.start({
      tcpAddress: '127.0.0.1:0',
      httpAddress: '127.0.0.1:0',
      broadcastAddress: '127.0.0.1',
      nodeId,
      dataPath: mkdirSync(folder.at(String(nodeId)), { recursive: true })!,
      replicateTo: nats.urls.join(','),
      replicateAssumeSynced: true,
      quorumTimeoutMs: 60_000,
    })
    nodes.push(node)
  }
  const hasSettings = (name: string) => () =>
    nodes.every(({ broker }) =>
      broker.find('jobs')?.parts.every(({ channels }) => {
        const { orderBy, fairBy, maxPerKey } = channels.get(name as never)?.settings ?? {}
        return orderBy === 'off' && fairBy === SETTINGS.fair_by && maxPerKey === 2
      }),
    )
  try {
    await addNode(1)
    await addNode(2)
    const nsqd = nodes.map(({ httpAddress }) => httpAddress)
    using whole = new Admin({ nsqd, wholeCluster: true, requestTimeoutMs: 90_000 })
    using listed = new Admin({ nsqd, requestTimeoutMs: 90_000 })
    await whole.setTopicSettings('jobs', { partitions: 4, order_by: 'json:/id' })
    await whole.createChannel('jobs', 'work')
    await whole.setChannelSettings('jobs', 'work', SETTINGS)
    const bodies = Array.from({ length: COUNT }, (_, id) => JSON.stringify({ id, tenant: id % 2 }))
    const init = { method: 'POST', body: bodies.join('\n') }
    assert.equal(await (await fetch(`http://${nsqd[0]}/mpub?topic=jobs`, init)).text(), 'OK')
    await whole.createChannel('jobs', 'existing')

    const copies = [
      [whole, 'new'],
      [listed, 'other'],
      [whole, 'existing'],
    ] as const
    for (const [admin, name] of copies) {
      const { messages } = await admin.copyChannel('jobs', 'work', name)
      assert.equal(messages, COUNT, name)
      await until(`${name} has the settings`, hasSettings(name), WAIT)
      const { channels } = await admin.listChannels('jobs')
      assert.equal(channels.find((one) => one.name === name)?.depth, COUNT, name)
    }

    await addNode(3)
    for (const [, name] of copies) await until(`a new node has ${name}`, hasSettings(name), WAIT)
  } finally {
    await Promise.all(nodes.map((node) => node.close()))
  }
})
