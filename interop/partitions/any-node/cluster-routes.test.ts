// With `cluster=true`, each of three replicated nodes answers for all of them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ReplicatedCluster, type ReplicatedNode } from '@tsq/testing/cluster'

import { buildNatsServer } from '../../build.ts'
import { prepareOrSkip } from '../../skip.ts'
import { checkQueue } from './queue-behind-balancer.ts'

const IDS = Array.from({ length: 12 }, (_, i) => `job-${i}`)
const TRACKED = { dedupe_by: 'id', track_ids: true, keep_finished: '1h' }

interface Listed {
  readonly token: string
  readonly body_base64: string
}

/** The fields of all responses that these tests read. */
interface Reply extends Readonly<Record<string, unknown>> {
  readonly status: number
  readonly id: string
  readonly messages: readonly Listed[]
  readonly logs: readonly { readonly messages: readonly Listed[] }[]
  readonly channels: readonly { readonly state: string }[]
  readonly topics: readonly { readonly channels: readonly { readonly deferred_count: number }[] }[]
}

async function send(node: ReplicatedNode, line: string, body?: object): Promise<Reply> {
  const [method, url] = line.split(' ')
  const signal = AbortSignal.timeout(60_000)
  const { status, text } = await node.request(method!, url!, body && JSON.stringify(body), signal)
  return { ...(JSON.parse(text || '{}') as Reply), status }
}

/** Sends requests for one topic to the nodes in turn, and expects success. */
function clientOf({ nodes }: ReplicatedCluster, topic: string) {
  let turn = 0
  return async (line: string, body?: object): Promise<Reply> => {
    const url = `${line}${line.includes('?') ? '&' : '?'}topic=${topic}&cluster=true`
    const reply = await send(nodes[turn++ % nodes.length]!, url, body)
    assert.deepEqual(
      [reply.status, reply['missing']],
      [200, undefined],
      `${url}: ${JSON.stringify(reply).slice(0, 300)}`,
    )
    return reply
  }
}

/** Receives `count` messages from whichever nodes have them, and responds to each. */
async function consume(
  cluster: ReplicatedCluster,
  topic: string,
  count: number,
  verb: string,
): Promise<void> {
  let left = count
  await cluster.until(`${count} messages arrive`, async () => {
    for (const node of cluster.nodes) {
      const { messages } = await send(
        node,
        `POST /receive?topic=${topic}&channel=c&max=99&wait=100ms`,
      )
      await send(node, `POST /${verb}`, { tokens: messages.map(({ token }) => token) })
      left -= messages.length
    }
    return left === 0
  })
}

async function checkMessages(cluster: ReplicatedCluster, topic: string): Promise<void> {
  const ask = clientOf(cluster, topic)
  const counts = async (): Promise<string> => {
    const { waiting, deferred, dead } = await ask('GET /channel/counts?channel=c')
    return [waiting, deferred, dead].join()
  }
  for (const [i, id] of IDS.entries())
    await cluster.nodes[i % 3]!.postOk(`/pub?topic=${topic}&id=${id}&defer=30m`, id)
  await cluster.until('all are deferred', async () => (await counts()) === '0,12,0')
  assert.equal((await ask('GET /stats?format=json')).topics[0]!.channels[0]!.deferred_count, 12)
  assert.equal((await ask('GET /peek?channel=c&state=deferred&limit=11')).messages.length, 11)
  const { logs } = await ask('GET /channel/messages?channel=c')
  assert.equal(logs.flatMap(({ messages }) => messages).length, 12)
  assert.equal((await ask('POST /channel/empty?channel=c&dry_run=true')).messages, 12)

  // Its Base64 exceeds the payload limit of NATS.
  const large = 'x'.repeat(1_000_000)
  await ask('POST /message/replace?publish_id=job-0&defer=30m', { body: large })
  for (const _ of cluster.nodes) {
    const found = await ask('GET /message?publish_id=job-0&max_bytes=1000000')
    assert.ok(found['body_base64'] === btoa(large))
  }
  const results: unknown[] = []
  for (const _ of cluster.nodes)
    results.push(
      (await ask('POST /message/replace?publish_id=new&defer=30m', { body: 'x' }))['result'],
    )
  assert.deepEqual(results, ['added', 'replaced', 'replaced'])
  for (const id of ['new', ...IDS.slice(0, 3)])
    assert.deepEqual((await ask(`POST /message/cancel?publish_id=${id}`))['cancelled'], ['c'])
  for (const id of IDS.slice(3))
    assert.deepEqual((await ask(`POST /message/promote?publish_id=${id}`))['promoted'], ['c'])

  await consume(cluster, topic, 9, 'reject')
  await cluster.until('all are dead', async () => (await counts()) === '0,0,9')
  assert.equal((await ask('GET /dead/list?channel=c&limit=2'))['left'], 7)
  const own = await send(cluster.nodes[0]!, `GET /dead/list?topic=${topic}&channel=c`)
  assert.ok(own['scope'] === 'node' && own.messages.length < 9)
  for (const _ of cluster.nodes) {
    const { dropped, left } = await ask('POST /dead/drop?channel=c&limit=5&request_id=once')
    assert.deepEqual([dropped, left], [5, 4])
  }
  const { returned, left } = await ask('POST /dead/return?channel=c')
  assert.deepEqual([returned, left], [4, 0])
  await consume(cluster, topic, 4, 'finish')

  for (const id of IDS.slice(0, 3)) {
    const found = await ask(`GET /message?channel=c&publish_id=${id}`)
    assert.equal((await ask(`POST /message/rerun?channel=c&id=${found.id}`))['result'], 'added')
  }
  assert.equal(await counts(), '3,0,0')
  if (topic === 'parts')
    assert.equal((await ask('POST /channel/seek?channel=c&to=end'))['skipped'], 3)
  else await ask('POST /channel/empty?channel=c')
  assert.equal(await counts(), '0,0,0')
}

async function checkTopicOfOneNode({ nodes }: ReplicatedCluster): Promise<void> {
  await nodes[0]!.createTopic('rare', 'c')
  assert.equal(
    (await send(nodes[1]!, 'POST /channel/pause?topic=rare&channel=c&cluster=true')).status,
    200,
  )
  assert.equal(
    (await send(nodes[2]!, 'GET /channel/counts?topic=rare&channel=c&cluster=true'))['paused'],
    true,
  )
  assert.equal((await send(nodes[1]!, 'POST /topic/pause?topic=none&cluster=true')).status, 404)
}

async function checkSilentNode(cluster: ReplicatedCluster): Promise<void> {
  const [asked, , silent] = cluster.nodes as [ReplicatedNode, unknown, ReplicatedNode]
  const ids = IDS.map((id) => `later-${id}`)
  for (const id of ids) await asked.postOk(`/pub?topic=parts&id=${id}&defer=30m`, id)
  await silent.postOk('/pub?topic=plain&id=stranded&defer=30m', 'x')
  silent.pause()
  await cluster.until('the other nodes answer for all partitions', async () => {
    const [counts, ...found] = await Promise.all([
      send(asked, 'GET /channel/counts?topic=parts&channel=c&cluster=true'),
      ...ids.map((id) => send(asked, `GET /message?topic=parts&publish_id=${id}&cluster=true`)),
    ])
    for (const { status } of [counts, ...found]) assert.ok(status === 200 || status === 503)
    if (counts.status === 200)
      assert.equal(Number(counts['deferred']) + Number(counts['waiting']), ids.length)
    return counts.status === 200
  })
  assert.equal(
    (await send(asked, 'GET /message?topic=parts&publish_id=no&cluster=true')).status,
    404,
  )
  // No node adopts its unpartitioned backlog.
  for (const line of [
    'GET /message?publish_id=stranded',
    'POST /message/cancel?publish_id=stranded',
    'POST /message/promote?publish_id=stranded',
    'GET /stats?format=json',
    ...['peek', 'channel/counts', 'channel/messages', 'channel/keys', 'dead/list'].map(
      (path) => `GET /${path}?channel=c`,
    ),
    ...['dead/return', 'dead/drop', 'channel/empty'].map((path) => `POST /${path}?channel=c`),
  ]) {
    const { message, detail } = await send(asked, `${line}&topic=plain&cluster=true`)
    assert.equal(message, 'INCOMPLETE', line)
    assert.match(String(detail), /the messages of 127\S+ were not reached/)
  }
}

test('any node answers for the cluster', async (t) => {
  const natsServer = await prepareOrSkip(t, buildNatsServer)
  if (natsServer === undefined) return
  await using cluster = await ReplicatedCluster.start({ natsServer, flags: ['--adopt-after=0'] })
  await cluster.createPartitioned('parts', { ...TRACKED, partitions: 6 }, ['c'])
  await cluster.createTopic('plain', ['c'])
  assert.equal((await cluster.configure('plain', TRACKED)).status, 200)
  await cluster.until('each node leads two partitions, and reaches all', async () => {
    const leaders = await cluster.leaders('parts')
    const replies = await Promise.all(
      cluster.nodes.map((node) => send(node, 'GET /stats?format=json&cluster=true')),
    )
    return cluster.nodes.every(
      (node, i) => replies[i]!.status === 200 && leaders.filter((one) => one === node).length === 2,
    )
  })
  await t.test('in a partitioned topic', () => checkMessages(cluster, 'parts'))
  await t.test('in an unpartitioned topic', () => checkMessages(cluster, 'plain'))
  await t.test('in a topic that it lacks', () => checkTopicOfOneNode(cluster))
  await t.test('for a Queue behind a load balancer', (step) => checkQueue(step, cluster))
  await t.test('or says that it cannot, while a node is silent', () => checkSilentNode(cluster))
})
