// Every action of NSQ's nsqadmin and of ours on a partitioned topic, with each way of finding the nodes.
import assert from 'node:assert/strict'
import { mkdirSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { Admin } from '@tsq/admin/api'
import { Nsqd, type NsqdOptions } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { NatsCluster, TempFolder, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { ReferenceDaemon } from '../daemons/discovery.ts'
import { RunningAdmin } from '../daemons/nsqadmin.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 60_000, everyMs: 50 }
const LOCAL = {
  tcpAddress: '127.0.0.1:0',
  httpAddress: '127.0.0.1:0',
  broadcastAddress: '127.0.0.1',
}
const MODES = ['nsqlookupd', 'gossip', 'gossiping-nsqlookupd', 'direct'] as const
const COUNT = 30

async function post(address: string, target: string, body?: string) {
  const response = await fetch(`http://${address}${target}`, { method: 'POST', body: body ?? null })
  assert.equal(response.status, 200, await response.text())
}

/** Four nodes, so that three can be tombstoned. `lookup` is undefined without discovery. */
async function startCluster(t: TestContext, nats: NatsCluster, mode: (typeof MODES)[number]) {
  const folder = new TempFolder('partition-admin')
  const lookupd = mode === 'nsqlookupd' ? await ReferenceDaemon.start('nsqlookupd') : undefined
  const gossip = (seed: Nsqd | undefined) =>
    mode.startsWith('gossip')
      ? { gossipAddress: '127.0.0.1:0', gossipJoin: seed ? [seed.gossip!.address] : [] }
      : {}
  const nodes: Nsqd[] = []
  let member: Nsqlookupd | undefined
  t.after(async () => {
    await Promise.all([
      ...nodes.map((node) => node.close()),
      member?.close(),
      lookupd?.[Symbol.asyncDispose](),
    ])
    folder[Symbol.dispose]()
  })
  for (const nodeId of [1, 2, 3, 4]) {
    const options: Partial<NsqdOptions> = {
      ...LOCAL,
      ...gossip(nodes[0]),
      nodeId,
      dataPath: mkdirSync(folder.at(String(nodeId)), { recursive: true })!,
      replicateTo: nats.urls.join(','),
      replicateAssumeSynced: true,
      clusterName: mode,
      quorumTimeoutMs: 60_000,
      nsqlookupdTcpAddresses: lookupd ? [lookupd.tcpAddress] : [],
    }
    nodes.push(await Nsqd.start(options))
  }
  if (mode === 'gossiping-nsqlookupd')
    member = await Nsqlookupd.start({ ...LOCAL, ...gossip(nodes[0]) })
  const lookup = mode === 'gossip' ? nodes[0]!.httpAddress : (lookupd ?? member)?.httpAddress
  return { nodes, lookup }
}

async function check(t: TestContext, nats: NatsCluster, mode: (typeof MODES)[number]) {
  const { nodes, lookup } = await startCluster(t, nats, mode)
  const addresses = nodes.map(({ httpAddress }) => httpAddress)
  using admin = new Admin({ nsqd: addresses, wholeCluster: true, requestTimeoutMs: 90_000 })
  const everywhere = (what: string, holds: (node: Nsqd) => boolean) =>
    until(what, () => nodes.every(holds), WAIT)
  const depthOf = async (topic: string) =>
    (await admin.listChannels(topic)).channels.find(({ name }) => name === 'c')!.depth

  async function create(topic: string) {
    await admin.setTopicSettings(topic, { partitions: 4, order_by: 'json:/id' })
    await admin.createChannel(topic, 'c')
    const bodies = Array.from({ length: COUNT }, (_, id) => JSON.stringify({ id }))
    await post(addresses[0]!, `/mpub?topic=${topic}`, bodies.join('\n'))
    if (lookup === undefined) return
    const listed = async () =>
      (await (await fetch(`http://${lookup}/lookup?topic=${topic}`)).text()).match(/tcp_port/g)
    await until('all nodes are listed', async () => (await listed())?.length === nodes.length, WAIT)
  }

  async function expectHandedOver({ replication }: Nsqd, topic: string) {
    const { shards } = replication!.coordinator!
    await until('it leads nothing', () => !shards.isAvailable && shards.led.size === 0, WAIT)
    const isWhole = async () => {
      const { partitions = [] } = (await admin.stats({ topic })).topics[0]!
      return partitions.reduce((sum, { depth }) => sum + (depth ?? 0), 0) === COUNT
    }
    await until('the others have all messages', isWhole, WAIT)
  }

  for (const [i, binary] of (['reference', 'ours'] as const).entries()) {
    const topic = binary
    await create(topic)
    const flags = lookup
      ? [`--lookupd-http-address=${lookup}`]
      : addresses.map((one) => `--nsqd-http-address=${one}`)
    await using ui = await RunningAdmin.start(binary, [
      ...flags,
      '--http-client-request-timeout=60s',
    ])
    const act = async (method: string, target: string, body?: object) => {
      const { status, json, text } = await ui.call(method, `/api/${target}`, body)
      assert.deepEqual([status, (json as { message: string }).message], [200, ''], text)
    }
    for (const action of ['pause', 'unpause']) {
      await act('POST', `topics/${topic}`, { action })
      await act('POST', `topics/${topic}/c`, { action })
      await everywhere(`${action}d`, ({ broker }) => {
        const { isPaused, channels } = broker.find(topic)!
        return [isPaused, ...[...channels.values()].map((one) => one.isPaused)].every(
          (is) => is === (action === 'pause'),
        )
      })
    }
    // Without nsqlookupd, NSQ's nsqadmin creates nothing.
    if (lookup !== undefined || binary === 'ours') {
      await act('POST', 'topics', { topic, channel: 'new' })
      await everywhere('created', ({ broker }) => broker.find(topic)!.channels.size === 2)
      await act('DELETE', `topics/${topic}/new`)
      await everywhere('deleted', ({ broker }) => broker.find(topic)!.channels.size === 1)
    }
    await act('POST', `topics/${topic}`, { action: 'empty' })
    assert.equal(await depthOf(topic), COUNT)

    await act('DELETE', `nodes/${addresses[i + 1]}`, { topic })
    await expectHandedOver(nodes[i + 1]!, topic)

    await act('POST', `topics/${topic}/c`, { action: 'empty' })
    assert.equal(await depthOf(topic), 0)
    await act('DELETE', `topics/${topic}`)
    await everywhere('the topic is gone', ({ broker }) => broker.find(topic) === undefined)
  }

  await create('script')
  if (lookup !== undefined) {
    await post(lookup, `/topic/tombstone?topic=script&node=${addresses[3]}`)
    await post(addresses[3]!, '/topic/delete?topic=script')
    await expectHandedOver(nodes[3]!, 'script')
  }
  await post(addresses[0]!, '/topic/delete?topic=script')
  await everywhere('a plain delete deletes', ({ broker }) => broker.find('script') === undefined)
}

test('nsqadmin and partitioned topics', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  for (const mode of MODES) await t.test(mode, (sub) => check(sub, nats, mode))
})
