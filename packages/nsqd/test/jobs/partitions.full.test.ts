// Reused ids, replacements that wait, listing and the limit on dead letters, on a partitioned topic.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TRANSPORT, type Transport } from '@tsq/admin'
import { Admin, type ListMessagesOptions } from '@tsq/admin/api'
import {
  coverageOf,
  DeadLetterQueue,
  DECLARED,
  doAll,
  encodeDeclared,
  findKept,
  recordsOf,
  type Steps,
  TimeSlicer,
  whenStored,
} from '@tsq/broker'
import { HttpReply } from '@tsq/daemon'
import { type ChannelName, type TopicName, withHeaders } from '@tsq/protocol'

import { messageRoute } from '../../src/http/admin/message-route.ts'
import { listRoute } from '../../src/http/jobs/list-route.ts'
import { JobCalls } from '../../src/jobs/job-calls.ts'
import { replaceRoute } from '../../src/http/jobs/replace-route.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import type { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { CHANNEL, clusterWith, idsOf, leaderOf, subscribe } from '../cluster/support.ts'

const TRACKED = { partitions: 3, order_by: 'off', dedupe_by: 'id', track_ids: 'yes' }
const LIMITS = { maxMsgSize: 1_024, maxBodySize: 4_096, maxReqTimeoutMs: 1_000 }
const FAILOVER_MS = 12_000
const statsSource = () => ({ sessions: [] }) as never

/** Publishes the body `{"id":number}` through some node. Resolves to whether it was stored. */
async function send(
  cluster: SimulatedCluster,
  number: number,
  headers: object,
  delayMs = 0,
): Promise<boolean> {
  const node = cluster.random.pick(cluster.listening)
  const publisher = node.broker.topic(TOPIC as TopicName).openPublisher()
  const message = withHeaders(Buffer.from(JSON.stringify(headers)), Buffer.from(`{"id":${number}}`))
  const from = publisher.intake.publishWithHeaders(message, 0, message.length, delayMs)
  await cluster.timeline.wait(whenStored(publisher.intake, from, publisher.endSequence))
  return publisher.receiptOf(from) !== undefined
}

function list(cluster: SimulatedCluster, options: ListMessagesOptions) {
  const transport: Transport = {
    lookupds: [],
    discover: async () => ({
      addresses: cluster.listening.map(({ name }) => name),
      failed: [],
      warnings: [],
    }),
    async request(address, { path, params }) {
      if (path === '/info') return { features: ['jobs', 'manage_jobs', 'keep_finished'], peers: [] }
      if (path === '/stats') return {}
      const { broker } = cluster.listening.find(({ name }) => name === address)!
      const route = listRoute({ broker, slicer: new TimeSlicer(broker.clock), statsSource })
      const reply = await route.handle({ query: new Map(Object.entries(params)) } as never)
      assert.ok(reply instanceof HttpReply)
      return JSON.parse(String(reply.body))
    },
    close() {},
  }
  const given = { allowPartial: false, [TRANSPORT]: transport }
  return cluster.timeline.wait(new Admin(given).listMessages(TOPIC, CHANNEL, options))
}

test('an id is reused, and a replacement waits for its run, also under a new leader', async () => {
  const cluster = await clusterWith({ ...TRACKED, partitions: 1 })
  const { timeline } = cluster
  for (const first of [0, 10]) {
    const deliveries = subscribe(cluster)
    const job = { '##id': 'sync', '##reuse': 'true' }
    assert.deepEqual([await send(cluster, first, job), await send(cluster, -1, job)], [true, false])
    await timeline.until(() => deliveries.length === 1, 5_000)
    for (const next of [first + 1, first + 2])
      await send(cluster, next, { '##id': 'sync', '##replace': `${next}`, '##after': 'true' })
    await timeline.pass(2_000)
    assert.deepEqual(idsOf(deliveries), [first])
    deliveries[0]!.respond('REQ')
    await timeline.pass(500)
    assert.deepEqual(idsOf(deliveries), [first, first + 2])
    deliveries[1]!.respond('FIN')
    await timeline.pass(3_000)
    for (const node of cluster.listening)
      node.broker
        .find(TOPIC)!
        .channels.get(CHANNEL)!
        .subscribers.slice()
        .forEach((one) => one.close())
    if (first === 0) leaderOf(cluster)!.kill()
    await timeline.pass(FAILOVER_MS)
    assert.equal(await send(cluster, -1, { '##id': 'sync' }), false)
  }
})

test("only a queue's own channel keeps an id, also under a new leader", async () => {
  const cluster = await clusterWith({ ...TRACKED, partitions: 1 })
  const { timeline } = cluster
  const ofQueue = { max_reported_attempts: 5 }
  const values = { ...ofQueue, [DECLARED]: encodeDeclared(ofQueue) }
  await cluster.change({ kind: 'set', channel: CHANNEL, values })
  await cluster.change({ kind: 'create', channel: 'archive' as ChannelName })
  const job = { '##id': 'sync', '##reuse': 'true' }
  const deliveries = subscribe(cluster)
  for (const number of [0, 1]) {
    assert.equal(await send(cluster, number, job), true)
    await timeline.until(() => deliveries.length > number, 5_000)
    deliveries[number]!.respond('FIN')
    await timeline.pass(3_000)
  }
  leaderOf(cluster)!.kill()
  await timeline.pass(FAILOVER_MS)
  assert.deepEqual([await send(cluster, 2, job), await send(cluster, 2, job)], [true, false])
})

test('the pages have each message once, although a leader dies between them', async () => {
  const cluster = await clusterWith(TRACKED)
  const numbers = [...Array(20).keys()]
  for (const number of numbers) await send(cluster, number, { '##id': `${number}` }, 600_000)
  const listed: number[] = []
  for (let after: string | undefined, page = 0; page === 0 || after !== undefined; page++) {
    const { messages, next } = await list(cluster, { state: 'deferred', limit: 7, after })
    listed.push(...messages.map(({ publishId }) => Number(publishId)))
    after = next
    if (page > 0) continue
    leaderOf(cluster)!.kill()
    await cluster.timeline.pass(FAILOVER_MS)
  }
  assert.deepEqual(
    listed.toSorted((a, b) => a - b),
    numbers,
  )
})

for (const waitMs of [0, 3_000]) {
  test(`emptied ids are free under a new leader, if the old one dies after ${waitMs} ms`, async () => {
    const cluster = await clusterWith({ ...TRACKED, dedupe_for: '1h' })
    const numbers = [...Array(12).keys()]
    const sendAll = async (first: number): Promise<boolean[]> => {
      const stored: boolean[] = []
      for (const i of numbers)
        stored.push(await send(cluster, first + i, { '##id': `${i}` }, (i % 2) * 30_000))
      return stored
    }
    await sendAll(0)
    await cluster.change({ kind: 'empty', channel: CHANNEL })
    if (waitMs > 0) await cluster.timeline.pass(waitMs)
    leaderOf(cluster)!.kill()
    await cluster.timeline.pass(FAILOVER_MS)
    assert.deepEqual(await sendAll(100), Array(12).fill(true))
    assert.deepEqual(await sendAll(200), Array(12).fill(false))
    const deliveries = subscribe(cluster, ({ respond }) => respond('FIN'))
    await cluster.timeline.pass(35_000)
    assert.deepEqual(
      idsOf(deliveries).toSorted((a, b) => a - b),
      numbers.map((i) => 100 + i),
    )
  })
}

test('a dead message is not called finished if its partition moves during the search', async (t) => {
  const cluster = await clusterWith({ ...TRACKED, partitions: 1, max_attempts: 1 })
  subscribe(cluster, ({ respond }) => respond('REQ'))
  await send(cluster, 1, { '##id': 'a' })
  await cluster.timeline.pass(2_000)
  const leader = leaderOf(cluster)!
  const { broker } = leader
  // A search pauses only while an index is incomplete, as in a log with many dead letters.
  for (const { kept } of broker.list().flatMap(({ parts }) => parts)) {
    if (kept === undefined) continue
    const index = kept.index.bind(kept)
    t.mock.method(kept, 'index', function* (dedupeBy: string) {
      yield
      return yield* index(dedupeBy)
    })
  }
  const find = async (beforeSearch: () => Promise<unknown>): Promise<string> => {
    const slicer = { run: (steps: Steps<unknown>) => beforeSearch().then(() => doAll(steps)) }
    const route = messageRoute({ broker, slicer: slicer as TimeSlicer, statsSource })
    const query = new Map(Object.entries({ topic: TOPIC, channel: CHANNEL, publish_id: 'a' }))
    const reply = (await route.handle({ query } as never)) as HttpReply
    return JSON.parse(String(reply.body)).channels[0].state
  }
  assert.equal(await find(async () => {}), 'dead')
  await assert.rejects(
    find(() => cluster.timeline.wait(leader.stop())),
    /MESSAGE_NOT_FOUND/,
  )
})

for (const [response, expected] of [
  ['FIN', ['finished', 'completed']],
  ['REQ', ['dead', undefined]],
] as const) {
  test(`a dead letter that is returned after all nodes have stopped is found as ${expected[0]}`, async () => {
    const settings = { partitions: 1, max_attempts: 1, dedupe_for: '1h', keep_finished: '1d' }
    const cluster = await clusterWith({ ...TRACKED, ...settings })
    const { timeline } = cluster
    subscribe(cluster, ({ respond }) => respond('REQ'))
    await send(cluster, 1, { '##id': 'a' })
    await timeline.pass(3_000)
    // Nodes that have never seen this instance of the stream give its logs a new id prefix.
    cluster.nats.shards.byName.get('0')!.instance = 'first'
    const nodes = [...cluster.listening]
    for (const node of nodes) node.kill()
    for (const node of nodes) cluster.restart(node)
    await timeline.pass(2 * FAILOVER_MS)

    const { broker } = leaderOf(cluster)!
    const topic = broker.find(TOPIC)!
    assert.ok(topic.parts.some(({ idPrefixes }) => idPrefixes.length > 1))
    subscribe(cluster, ({ respond }) => respond(response))
    const dead = new DeadLetterQueue(broker.find(`${TOPIC}.${CHANNEL}.dead`)!, async (steps) =>
      doAll(steps),
    )
    await timeline.wait(dead.return(topic, CHANNEL, {}, 1))
    await timeline.pass(3_000)
    const route = messageRoute({ broker, slicer: new TimeSlicer(broker.clock), statsSource })
    const query = new Map(Object.entries({ topic: TOPIC, channel: CHANNEL, publish_id: 'a' }))
    const reply = await timeline.wait(Promise.resolve(route.handle({ query } as never)))
    const [{ state, record }] = JSON.parse(String((reply as HttpReply).body)).channels
    assert.deepEqual([state, record?.outcome], expected)
  })
}

test('a replacement with if_id applies only to that message, through any node', async () => {
  const cluster = await clusterWith(TRACKED)
  const replace = async ({ broker }: SimulatedCluster['listening'][number], ifId?: string) => {
    const host = { broker, options: LIMITS } as never
    const route = replaceRoute(host, new JobCalls(host))
    const params = { topic: TOPIC, publish_id: 'a', ...(ifId !== undefined && { if_id: ifId }) }
    const request = { query: new Map(Object.entries(params)), body: Buffer.from('{"body":"1"}') }
    const reply = await cluster.timeline.wait(Promise.resolve(route.handle(request as never)))
    return reply as { result: string; id?: string }
  }
  assert.equal((await replace(cluster.listening[0]!, '0'.repeat(16))).result, 'changed')
  let { id } = await replace(cluster.listening[0]!)
  for (const node of cluster.listening) {
    const next = await replace(node, id)
    assert.deepEqual([next.result, (await replace(node, id)).result], ['replaced', 'changed'])
    id = next.id
  }
})

test('max_dead holds in each partition, also under a new leader', async () => {
  const cluster = await clusterWith({ ...TRACKED, partitions: 1, max_attempts: 1, max_dead: 2 })
  subscribe(cluster, ({ respond }) => respond('REQ'))
  for (const first of [0, 10]) {
    for (let i = 0; i < 4; i++) await send(cluster, first + i, { '##id': `${first + i}` })
    await cluster.timeline.pass(2_000)
    const { messages } = await list(cluster, { state: 'dead' })
    assert.deepEqual(
      messages.map(({ publishId }) => publishId),
      [`${first + 2}`, `${first + 3}`],
    )
    if (first === 0) leaderOf(cluster)!.kill()
    await cluster.timeline.pass(FAILOVER_MS)
  }
})

for (const waitMs of [0, 100, 3_000]) {
  test(`each job has one record, if a leader dies ${waitMs} ms after it was finished`, async () => {
    const cluster = await clusterWith({ ...TRACKED, keep_finished: '1d' })
    const { timeline } = cluster
    const numbers = [...Array(12).keys()]
    const deliveries = subscribe(cluster)
    for (const number of numbers) await send(cluster, number, { '##id': `${number}` })
    await timeline.until(() => deliveries.length === numbers.length, 5_000)
    for (const { respond } of deliveries.splice(0)) respond('FIN')
    if (waitMs > 0) await timeline.pass(waitMs)
    leaderOf(cluster)!.kill()
    await timeline.pass(FAILOVER_MS)
    for (const { respond } of deliveries) respond('FIN')
    await timeline.pass(1_000)
    const first = await list(cluster, { state: 'finished', limit: 7 })
    const second = await list(cluster, { state: 'finished', after: first.next })
    const listed = [...first.messages, ...second.messages].map(({ publishId }) => Number(publishId))
    assert.deepEqual(
      listed.toSorted((a, b) => a - b),
      numbers,
    )
  })
}

for (const cause of ['an empty', 'a time without the setting']) {
  test(`a new leader knows the gap of ${cause}, and which records are of earlier jobs`, async () => {
    const cluster = await clusterWith({ ...TRACKED, partitions: 1, keep_finished: '1d' })
    const { timeline } = cluster
    const records = () => {
      const { broker } = leaderOf(cluster)!
      const topic = broker.find(TOPIC)!
      const kept = recordsOf(broker, topic, CHANNEL)!
      const found = ['reused', 'other'].filter((publishId) =>
        doAll(findKept(topic, kept, { publishId })),
      )
      return { found, gapMs: coverageOf(broker, topic, CHANNEL)!.missingUntilMs }
    }
    subscribe(cluster, ({ respond }) => respond('FIN'))
    for (const id of ['reused', 'other']) await send(cluster, 1, { '##id': id })
    await timeline.pass(3_000)
    assert.deepEqual(records(), { found: ['reused', 'other'], gapMs: undefined })
    const job = { '##id': 'reused', '##reuse': 'true' }
    if (cause === 'an empty') {
      await send(cluster, 2, job, 60_000)
      await cluster.change({ kind: 'empty', channel: CHANNEL })
    } else {
      await cluster.change({ kind: 'set', values: { keep_finished: 'off' } })
      await send(cluster, 2, job)
      await timeline.pass(500)
      await cluster.change({ kind: 'set', values: { keep_finished: '1d' } })
    }
    await timeline.pass(200)
    const { gapMs } = records()
    assert.notEqual(gapMs, undefined)
    leaderOf(cluster)!.kill()
    await timeline.pass(FAILOVER_MS)
    assert.deepEqual(records(), { found: ['other'], gapMs })
  })
}

test('the retry of an add gets a receipt, also from a new leader, and another add gets none', async () => {
  const cluster = await clusterWith({ ...TRACKED, partitions: 1, dedupe_for: '1h' })
  const add = (token: string) => send(cluster, 1, { '##id': 'a', '##once': token })
  assert.deepEqual([await add('own'), await add('own'), await add('other')], [true, true, false])
  leaderOf(cluster)!.kill()
  await cluster.timeline.pass(FAILOVER_MS)
  assert.deepEqual([await add('own'), await add('other')], [true, false])
  assert.equal((await list(cluster, { state: 'waiting' })).messages.length, 1)
})
