// With `cluster=true`, each of three replicated nodes answers for all of them.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import type { SimulatedNode } from '../cluster/simulation/node.ts'
import { SimulatedApi } from '../support/simulated-api.ts'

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

interface Node {
  readonly process: SimulatedNode
  readonly request: SimulatedApi['request']
}

interface Cluster {
  readonly simulated: SimulatedCluster
  readonly nodes: readonly Node[]
  until(what: string, holds: () => Promise<boolean>, stepMs?: number): Promise<void>
}

/** Three nodes with the topic `parts` of six partitions and the topic `plain` of one. */
async function start(): Promise<Cluster> {
  const simulated = new SimulatedCluster(SEED)
  const { timeline } = simulated
  for (let i = 0; i < 3; i++) simulated.add(undefined, undefined, {})
  await timeline.until(() => simulated.listening.length === 3, 10_000)
  const nodes = simulated.listening.map((process): Node => {
    const api = new SimulatedApi(process)
    return { process, request: (...args) => timeline.wait(api.request(...args)) }
  })
  const cluster: Cluster = {
    simulated,
    nodes,
    async until(what, holds, stepMs = 500) {
      for (const endMs = timeline.now + 120_000; !(await holds()); await timeline.pass(stepMs))
        assert.ok(timeline.now < endMs, what)
    },
  }
  for (const [topic, settings] of Object.entries({
    parts: { ...TRACKED, partitions: 6 },
    plain: TRACKED,
  }))
    await clientOf(cluster, topic)('PUT /channel/declare?channel=c', { settings })
  await timeline.pass(30_000)
  assert.ok(nodes.every(({ process }) => process.coordinator.shards.led.size > 0))
  return cluster
}

/** The node that leads a topic's first partition, and another one. */
function leaderFirst({ nodes }: Cluster, topic: string): [Node, Node] {
  const leader = nodes.find(({ process }) => process.broker.find(topic)!.parts.length > 1)!
  return [leader, nodes.find((node) => node !== leader)!]
}

async function send(node: Node, line: string, body?: object): Promise<Reply> {
  const [method, url] = line.split(' ')
  const { status, text } = await node.request(method!, url!, body && JSON.stringify(body))
  return { ...(JSON.parse(text || '{}') as Reply), status }
}

async function publish(node: Node, query: string): Promise<void> {
  assert.equal((await node.request('POST', `/pub?${query}`, 'x')).text, 'OK')
}

/** Sends requests for one topic to the nodes in turn, and expects success. */
function clientOf({ nodes }: Cluster, topic: string) {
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
  cluster: Cluster,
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

async function checkMessages(cluster: Cluster, topic: string): Promise<void> {
  const ask = clientOf(cluster, topic)
  const counts = async (): Promise<string> => {
    const { waiting, deferred, dead } = await ask('GET /channel/counts?channel=c')
    return [waiting, deferred, dead].join()
  }
  for (const [i, id] of IDS.entries())
    await publish(cluster.nodes[i % 3]!, `topic=${topic}&id=${id}&defer=30m`)
  await cluster.until('all are deferred', async () => (await counts()) === '0,12,0')
  assert.equal((await ask('GET /stats?format=json')).topics[0]!.channels[0]!.deferred_count, 12)
  assert.equal((await ask('GET /peek?channel=c&state=deferred&limit=11')).messages.length, 11)
  const { logs } = await ask('GET /channel/messages?channel=c')
  assert.equal(logs.flatMap(({ messages }) => messages).length, 12)
  assert.equal((await ask('POST /channel/delete?channel=c&dry_run=true')).messages, 12)

  // An answer with it travels in several pieces.
  const large = 'x'.repeat(200_000)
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
  else
    for (const node of cluster.nodes) await send(node, 'POST /channel/empty?topic=plain&channel=c')
  assert.equal(await counts(), '0,0,0')
}

test('a node changes a channel that only another node has', async () => {
  const { nodes } = await start()
  await send(nodes[0]!, 'POST /topic/create?topic=rare')
  await send(nodes[0]!, 'POST /channel/create?topic=rare&channel=c')
  assert.equal(
    (await send(nodes[1]!, 'POST /channel/pause?topic=rare&channel=c&cluster=true')).status,
    200,
  )
  assert.equal(
    (await send(nodes[2]!, 'GET /channel/counts?topic=rare&channel=c&cluster=true'))['paused'],
    true,
  )
  assert.equal((await send(nodes[1]!, 'POST /topic/pause?topic=none&cluster=true')).status, 404)
})

test('a dead node makes answers fail until others serve what it had', async () => {
  const cluster = await start()
  const [dead, asked] = leaderFirst(cluster, 'plain')
  const ids = IDS.map((id) => `later-${id}`)
  for (const id of ids) await publish(asked, `topic=parts&id=${id}&defer=30m`)
  await publish(dead, 'topic=plain&id=waiting&defer=30m')
  dead.process.kill()
  for (const line of [
    'GET /message?publish_id=waiting',
    'GET /channel/counts?channel=c',
    'GET /channel/messages?channel=c',
  ]) {
    // The request may outlast the failover.
    const reply = await send(asked, `${line}&topic=plain&cluster=true`)
    if (reply.status !== 200) assert.equal(reply['message'], 'INCOMPLETE', line)
    else assert.match(JSON.stringify(reply), /"deferred":1|"body_base64":"eA=="/, line)
  }
  await cluster.until('the other nodes answer for all partitions', async () => {
    const counts = await send(asked, 'GET /channel/counts?topic=parts&channel=c&cluster=true')
    const found: Reply[] = []
    for (const id of ids)
      found.push(await send(asked, `GET /message?topic=parts&publish_id=${id}&cluster=true`))
    for (const { status } of [counts, ...found]) assert.ok(status === 200 || status === 503)
    if (counts.status === 200)
      assert.equal(Number(counts['deferred']) + Number(counts['waiting']), ids.length)
    return counts.status === 200
  })
  assert.equal(
    (await send(asked, 'GET /message?topic=parts&publish_id=no&cluster=true')).status,
    404,
  )
  await cluster.until('its topic has another leader', async () => {
    const { status } = await send(
      asked,
      'POST /message/cancel?topic=plain&publish_id=waiting&cluster=true',
    )
    assert.notEqual(status, 404)
    return status === 200
  })
})

for (const topic of ['parts', 'plain'])
  test(`every node reaches all messages of topic ${topic}`, async () =>
    checkMessages(await start(), topic))

test('a count is right or fails while a node hands its partitions over', async () => {
  const cluster = await start()
  const [asked, leaving] = cluster.nodes as [Node, Node]
  for (const id of IDS) await publish(asked, `topic=parts&id=${id}`)
  let hasStopped = false
  void leaving.process.stop().then(() => (hasStopped = true))
  const statuses = new Set<number>()
  const isCounted = async (): Promise<boolean> => {
    const { status, waiting } = await send(
      asked,
      'GET /channel/counts?topic=parts&channel=c&cluster=true',
    )
    statuses.add(status)
    if (status === 200) assert.equal(waiting, IDS.length)
    return hasStopped && status === 200
  }
  await cluster.until('the others have its partitions', isCounted, 1)
  assert.ok([...statuses].every((status) => status === 200 || status === 503))
})

test('any node empties a topic with one partition', async () => {
  const cluster = await start()
  const [, asked] = leaderFirst(cluster, 'plain')
  for (const [i, node] of cluster.nodes.entries()) await publish(node, `topic=plain&id=${i}`)
  const query = 'topic=plain&channel=c&cluster=true'
  assert.equal((await send(asked, `POST /channel/empty?${query}&dry_run=true`)).messages, 3)
  assert.equal((await asked.request('POST', `/channel/empty?${query}`)).status, 200)
  assert.equal((await send(asked, `GET /channel/counts?${query}`))['waiting'], 0)
})

test('a dry run counts all partitions, unless Admin asks each node for its share', async () => {
  const [asked] = (await start()).nodes as [Node]
  for (const id of IDS) await publish(asked, `topic=parts&id=${id}`)
  const query = 'topic=parts&channel=c&cluster=true'
  const dryRun = `POST /channel/empty?${query}&dry_run=true`
  assert.equal((await send(asked, dryRun)).messages, IDS.length)
  // An Admin that asks each node adds up their shares.
  const share = await send(asked, `${dryRun}&request_id=${crypto.randomUUID()}-empty`)
  assert.equal(share['scope'], 'node')
})

test('a silent leader makes a change fail, and no message seems to be missing', async () => {
  const cluster = await start()
  const [silent, asked] = leaderFirst(cluster, 'plain')
  await publish(silent, 'topic=plain&id=early&defer=30m')
  silent.process.clock.pauseFor(Infinity)
  const query = 'topic=plain&publish_id=early&cluster=true'
  assert.equal((await send(asked, `POST /message/promote?${query}`))['message'], 'INCOMPLETE')
  await cluster.until('the topic has another leader', async () => {
    const { status, message } = await send(asked, `GET /message?${query}`)
    if (status !== 200) assert.equal(message, 'INCOMPLETE')
    return status === 200
  })
  const counts = await send(asked, 'GET /channel/counts?topic=plain&channel=c&cluster=true')
  assert.equal(counts['deferred'], 1)
})

test('a peek lists the deferred messages that are due next, as one node does', async () => {
  const cluster = await start()
  const ask = clientOf(cluster, 'plain')
  const minutes = [50, 40, 30, 20, 10, 45]
  for (const [i, delay] of minutes.entries())
    await cluster.nodes[i % 3]!.request('POST', `/pub?topic=plain&defer=${delay}m`, String(delay))
  await cluster.until(
    'all are deferred',
    async () => (await ask('GET /channel/counts?channel=c'))['deferred'] === minutes.length,
  )
  const { messages } = await ask('GET /peek?channel=c&state=deferred&limit=3')
  assert.deepEqual(
    messages.map((one) => atob(one.body_base64)),
    ['10', '20', '30'],
  )
})

test("only the leader of its id's partition is asked about a pending message", async (t) => {
  const cluster = await start()
  const [node] = cluster.nodes
  for (const id of IDS) await publish(node!, `topic=parts&id=${id}&defer=30m`)
  const sent = t.mock.method(node!.process.coordinator.routes, 'sendJobs').mock
  const ask = async (line: string): Promise<[number, unknown, number]> => {
    sent.resetCalls()
    const reply = await send(node!, `${line}&topic=parts&cluster=true`)
    return [reply.status, reply['node'], sent.callCount()]
  }
  for (const id of IDS) {
    const found = await ask(`GET /message?publish_id=${id}`)
    assert.deepEqual(found, [200, found[1], found[1] === node!.process.name ? 0 : 1])
    assert.deepEqual(await ask(`POST /message/promote?publish_id=${id}`), found)
    assert.deepEqual(await ask(`POST /message/cancel?publish_id=${id}`), found)
    // Any other answer takes both other nodes, each once.
    assert.equal((await ask(`GET /message?publish_id=${id}`))[2], 2)
    assert.deepEqual(await ask(`GET /message?publish_id=no-${id}`), [404, undefined, 2])
  }
})
