import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'

import { Admin } from '../src/api/index.ts'
import { Api } from '../src/http/api.ts'
import { ClusterInfo, create, tombstone } from '../src/index.ts'
import { localCluster } from '../src/local-cluster.ts'
import { unusedAddress, producer, type Stub, upstream, type Upstream } from './support/upstream.ts'

const done: Stub = (_, response) => void response.end()
const WRITES = Object.fromEntries(
  ['topic', 'channel'].flatMap((noun) =>
    ['create', 'delete', 'pause', 'unpause', 'empty', 'tombstone'].map((verb) => [
      `/${noun}/${verb}`,
      done,
    ]),
  ),
)

const STATS = {
  topics: [
    {
      topic_name: 't',
      channels: [{ channel_name: 'c', depth: 3, in_flight_count: 1, deferred_count: 1 }],
    },
  ],
}

const writesTo = ({ requests: asked }: Upstream): string[] =>
  asked
    .filter((line) => !line.startsWith('GET'))
    .map((line) => line.replace(/(request_id)=[^&]+/, '$1'))

interface Small {
  readonly admin: Admin
  readonly cluster: ClusterInfo
  readonly lookupd: Upstream
  readonly nsqd: Upstream
}

/** An nsqlookupd and an nsqd that has the topic. */
async function small(t: TestContext, nsqdSays = WRITES): Promise<Small> {
  const nsqd = await upstream(t, { '/stats': STATS, ...nsqdSays })
  const lookupd = await upstream(t, {
    ...WRITES,
    '/nodes': { producers: [producer(nsqd.address)] },
    '/lookup': { channels: [], producers: [producer(nsqd.address)] },
  })
  const cluster = new ClusterInfo({ lookupds: [lookupd.address] })
  t.after(() => cluster.close())
  const admin = new Admin({ lookupd: lookupd.address })
  t.after(() => admin.close())
  return { admin, cluster, lookupd, nsqd }
}

void suite('writes', () => {
  void test('a topic is created at nsqlookupd, a channel also where the topic is', async (t) => {
    const { cluster, lookupd, nsqd } = await small(t)
    assert.deepEqual((await create(cluster, 't')).warnings, [])
    assert.deepEqual([lookupd.requests, nsqd.requests], [['POST /topic/create?topic=t'], []])
    const { value } = await create(cluster, 't', 'c#ephemeral')
    assert.deepEqual(nsqd.requests, ['POST /channel/create?topic=t&channel=c%23ephemeral'])
    assert.deepEqual(
      value.map(({ node, kind, ok }) => [node, kind, ok]),
      [
        [lookupd.address, 'nsqlookupd', true],
        [lookupd.address, 'nsqlookupd', true],
        [nsqd.address, 'nsqd', true],
      ],
    )
  })

  void test('without nsqlookupd a topic is created on the nsqd themselves', async (t) => {
    const nsqd = await upstream(t, WRITES)
    const cluster = new ClusterInfo({ lookupds: [], nsqds: [nsqd.address] })
    t.after(() => cluster.close())
    await create(cluster, 't')
    assert.deepEqual(nsqd.requests, ['POST /topic/create?topic=t'])
  })

  void test('pausing concerns the nodes alone, deleting nsqlookupd too', async (t) => {
    const { admin, lookupd, nsqd } = await small(t)
    await admin.pauseTopic('t')
    await admin.emptyChannel('t', 'c')
    assert.deepEqual(writesTo(nsqd), [
      'POST /topic/pause?topic=t&cluster=true&request_id',
      'POST /channel/empty?topic=t&channel=c&cluster=true&request_id',
    ])
    assert.deepEqual(writesTo(lookupd), [])
    await admin.deleteChannel('t', 'c')
    assert.deepEqual(writesTo(lookupd), ['POST /channel/delete?topic=t&channel=c'])
    assert.equal(
      writesTo(nsqd).at(-1),
      'POST /channel/delete?topic=t&channel=c&cluster=true&request_id',
    )
  })

  void test('a refusal names its node and its code', async (t) => {
    const refusing = { status: 503, json: { message: 'NOT_REPLICATED' } }
    const { admin, nsqd } = await small(t, { ...WRITES, '/channel/pause': refusing })
    await assert.rejects(admin.pauseChannel('t', 'c'), {
      code: 'INCOMPLETE',
      message: `failed on ${nsqd.address}: NOT_REPLICATED; succeeded on no node`,
    })
  })

  void test("NSQ's nsqd gets no parameter that it would ignore", async (t) => {
    const { admin, lookupd, nsqd } = await small(t, { '/info': {} })
    const dryRun = true
    assert.equal((await admin.deleteTopic('t', { dryRun })).messages, 5)
    assert.equal((await admin.emptyChannel('t', 'c', { dryRun })).messages, 5)
    await admin.createChannel('t', 'new', { dryRun })
    const unsupported = { code: 'NOT_SUPPORTED' }
    await assert.rejects(admin.dropDeadLetters('t', 'c', { dryRun }), unsupported)
    await assert.rejects(admin.cancel('t', '0140010000000007', { dryRun }), unsupported)
    await assert.rejects(admin.seek('t', 'c', '2h', { dryRun }), unsupported)
    assert.deepEqual([...writesTo(nsqd), ...writesTo(lookupd)], [])
  })

  void test('a node that gossip reports as down counts as missed', async (t) => {
    const node = 'nsqd-2:4151'
    const { admin } = await small(t, {
      '/stats': { ...STATS, gossip: { absent: [{ node, state: 'dead' }] } },
    })
    await assert.rejects(admin.listTopics(), { code: 'INCOMPLETE', message: /^failed on nsqd-2/ })
  })

  void test('without addresses, one node is never taken for its cluster', async (t) => {
    const nsqdWith = async (lookupds: string): Promise<string> => {
      const stubs: Record<string, Stub> = {
        '/nodes': { status: 404, json: { message: 'NOT_FOUND' } },
        '/config/nsqlookupd_tcp_addresses': (_, response) => void response.end(lookupds),
      }
      return (await upstream(t, stubs)).address
    }
    const api = new Api()
    const impatient = new Api({ requestTimeoutMs: 20 })
    t.after(() => [api, impatient].forEach((one) => one.close()))
    const nsqd = await nsqdWith('[]')
    const member = await nsqdWith('["lookupd-1:4160"]')
    const stalled = await upstream(t, { '/nodes': () => undefined })
    const lookupd = await unusedAddress()
    assert.deepEqual(await localCluster(api, { lookupd, nsqd }), { lookupds: [], nsqds: [nsqd] })
    await assert.rejects(localCluster(api, { lookupd, nsqd: member }), /belongs to a cluster/)
    await assert.rejects(
      localCluster(impatient, { lookupd: stalled.address, nsqd }),
      /cannot list the cluster's nodes/,
    )
  })

  void test('one nsqlookupd that is down does not stop the write to the others', async (t) => {
    const lookupd = await upstream(t, WRITES)
    const down = await unusedAddress()
    const cluster = new ClusterInfo({ lookupds: [down, lookupd.address] })
    t.after(() => cluster.close())
    const { value, warnings } = await create(cluster, 't')
    assert.match(warnings.join(), /^Post "http:.*connection refused/)
    assert.deepEqual(
      value.map(({ ok }) => ok),
      [false, true],
    )
  })

  void test('a tombstone comes before the topic is deleted on its node', async (t) => {
    const { cluster, lookupd, nsqd } = await small(t)
    await tombstone(cluster, nsqd.address, 't')
    const node = encodeURIComponent(nsqd.address)
    assert.deepEqual(lookupd.requests, [`POST /topic/tombstone?topic=t&node=${node}`])
    assert.deepEqual(nsqd.requests, ['POST /topic/delete?topic=t&cluster=false&tombstone=true'])
  })
})
