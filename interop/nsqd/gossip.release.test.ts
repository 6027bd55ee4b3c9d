// Three nsqds that gossip, without nsqlookupd. Third-party clients and programs use an nsqd as their lookup address.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { until } from '@tsq/testing'
import type * as Nodes from '../../e2e/cluster/gossiping-nodes.ts'
import type * as Load from '../../e2e/cluster/load.ts'
import { consume, consumingPrograms } from '../clients/consuming.ts'
import { eventually, ReferenceDaemon } from '../daemons/discovery.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'

const TOPIC = 'orders'
const LIMITS = { timeoutMs: 60_000, everyMs: 50 }

/** Loaded by path, since e2e is not a package. */
async function fromE2e<T>(file: string): Promise<T> {
  const path = join(repositoryFolder, 'e2e/dist/cluster', file)
  return (await import(pathToFileURL(path).href)) as T
}

async function startNodes(t: TestContext): Promise<Nodes.GossipingNodes> {
  const { GossipingNodes } = await fromE2e<typeof Nodes>('gossiping-nodes.js')
  const cluster = await GossipingNodes.start(3)
  t.after(() => cluster[Symbol.asyncDispose]())
  return cluster
}

test('go-nsq, pynsq and nsqjs survive a kill of an nsqd, rediscover it, and lose nothing', async (t) => {
  const programs = await prepareOrSkip(t, consumingPrograms)
  if (programs === undefined) return
  const cluster = await startNodes(t)
  const { PublishLoad } = await fromE2e<typeof Load>('load.js')
  await cluster.post(`/topic/create?topic=${TOPIC}`)
  for (const channel of Object.keys(programs)) {
    await cluster.post(`/channel/create?topic=${TOPIC}&channel=${channel}`)
  }
  const consumers = Object.entries(programs).map(([channel, program], i) => {
    // The first two nodes live on.
    const lookupd = cluster.nodes[i % 2]!.httpAddress
    return { channel, received: consume(t, program, { topic: TOPIC, channel, lookupd }) }
  })
  const acked = new Set<string>()
  const publishers = cluster.nodes.map(({ name, tcpAddress: nsqd }) => {
    const job = { nsqd, topic: TOPIC, name, perSecond: 100 }
    return new PublishLoad(job, (body) => acked.add(body))
  })
  /** Waits until every client has got something that is published there from now on. */
  const isReadByAll = async (node: string): Promise<void> => {
    const old = new Set(acked)
    for (const { channel, received } of consumers) {
      const isNew = (body: string): boolean => body.startsWith(`${node}:`) && !old.has(body)
      await until(`${channel} reads from ${node}`, () => [...received].some(isNew), LIMITS)
    }
  }
  for (const { name } of cluster.nodes) await isReadByAll(name)

  const victim = cluster.nodes[2]!
  await victim.end('SIGKILL')
  await isReadByAll('nsqd-1')
  await isReadByAll('nsqd-2')
  await victim.restart()
  await isReadByAll('nsqd-3')

  await Promise.all(publishers.map((publisher) => publisher.close()))
  for (const { channel, received } of consumers) {
    const hasAll = (): boolean => [...acked].every((body) => received.has(body))
    await until(`${channel} has all ${acked.size} messages`, hasAll, LIMITS)
  }
})

test('nsqadmin 1.3.0 shows the cluster, and creates and deletes topics, with an nsqd for its nsqlookupd', async (t) => {
  const cluster = await startNodes(t)
  const [first] = cluster.lookupAddresses
  const flags = [`--lookupd-http-address=${first}`]
  const admin = await prepareOrSkip(t, () => ReferenceDaemon.start('nsqadmin', flags))
  if (admin === undefined) return
  t.after(() => admin[Symbol.asyncDispose]())
  const topics = (): Promise<unknown> => admin.get('/api/topics')
  const nodes = (await admin.get('/api/nodes')) as { readonly nodes: unknown[] }
  assert.equal(nodes.nodes.length, 3)

  await admin.send('POST', '/api/topics', { topic: TOPIC, channel: 'billing' })
  await cluster.post(`/topic/create?topic=${TOPIC}`)
  for (const address of cluster.lookupAddresses) {
    const request = async (): Promise<string> =>
      (await fetch(`http://${address}/stats?format=json`)).text()
    // The other nodes got the channel with the topic.
    await eventually(request, (stats) => stats.includes('"channel_name":"billing"'), 'all have it')
  }
  assert.deepEqual(await topics(), { message: '', topics: [TOPIC] })
  await admin.send('DELETE', `/api/topics/${TOPIC}/billing`)
  await admin.send('DELETE', `/api/topics/${TOPIC}`)
  await eventually(topics, hasNone, 'the topic is deleted everywhere')
})

/** NSQ's nsqadmin writes an empty list as null. */
function hasNone(response: unknown): boolean {
  return (response as { readonly topics: unknown[] | null }).topics === null
}
