// Commands on a replicated cluster, one of whose nodes is stopped.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { Admin } from '../src/api/index.ts'
import { producer, unusedAddress, upstream } from './support/upstream.ts'

async function adminWith(t: TestContext, topic: object = {}) {
  const nsqd = await upstream(t, {
    '/stats': {
      topics: [{ topic_name: 'orders', channels: [{ channel_name: 'billing' }], ...topic }],
      replication: { home: '1_a', peers: [{ address: 'b:4151', home: '2_b' }] },
    },
    '/channel/empty': {},
    '/channel/pause': {},
    '/info': { features: ['calls', 'dead', 'results'] },
    '/dead/list': { messages: [], left: 0 },
    '/dead/return': { returned: 2, left: 0 },
    '/dead/drop': { dropped: 0, left: 0 },
    '/calls': { replies: [{ outcome: 'absent', scope: 'node' }] },
  })
  const lookupd = await upstream(t, { '/nodes': { producers: [producer(nsqd.address)] } })
  const admin = new Admin({ lookupd: lookupd.address, allowPartial: true })
  t.after(() => admin.close())
  return admin
}

test('emptying a channel is incomplete, since the messages of that node return with it', async (t) => {
  const { ok, nodes, failed } = await (await adminWith(t)).emptyChannel('orders', 'billing')
  assert.deepEqual([ok, nodes.length, failed.map(({ node }) => node)], [false, 1, ['b:4151']])
  assert.match(failed[0]!.message, /^it is stopped.*repeat the command/)
})

test('what the catalog brings to that node later succeeds with a warning', async (t) => {
  const admin = await adminWith(t, { partitions: [{ partition: 0, leader: 'a:4151', depth: 0 }] })
  for (const verb of ['pauseChannel', 'emptyChannel'] as const) {
    const { ok, warnings } = await admin[verb]('orders', 'billing')
    assert.ok(ok)
    assert.match(warnings.join(), /^b:4151: it is stopped/)
  }
})

test('a message of a local topic that is not found may be on that node', async (t) => {
  const admin = await adminWith(t, { replicated: false })
  for (const verb of ['findMessage', 'cancel'] as const) {
    const { ok, failed } = await admin[verb]('orders', '0a40000000000001')
    assert.deepEqual([ok, failed.map(({ node }) => node)], [false, ['b:4151']])
  }
})

test('no call says that no dead letters are left while a log was not searched', async (t) => {
  for (const topic of [{}, { partitions: [{ partition: 0, leader: null }] }]) {
    const admin = await adminWith(t, topic)
    await assert.rejects(admin.listDeadLetters('orders', 'billing'), { code: 'UNREACHABLE' })
    await assert.rejects(admin.dropDeadLetters('orders', 'billing'), { code: 'UNREACHABLE' })
    await assert.rejects(admin.returnDeadLetters('orders', 'billing'), { code: 'INCOMPLETE' })
  }
  const admin = await adminWith(t, { partitions: [{ partition: 0, leader: 'a:4151', depth: 0 }] })
  assert.equal((await admin.returnDeadLetters('orders', 'billing')).count, 2)
})

test('a listed node that has failed matters only until the others serve all of a partitioned topic', async (t) => {
  const down = await unusedAddress()
  const isOkWith = async (peers: string[], member: string, marks: object): Promise<boolean> => {
    const nsqd = await upstream(t, {
      '/info': { peers },
      '/stats': {
        topics: [
          {
            topic_name: 't',
            channels: [],
            partitions: [{ partition: 0, leader: 'a:1', depth: 0 }],
          },
        ],
        replication: { home: '1_a', peers: [{ address: member, home: '2_b' }] },
        ...marks,
      },
    })
    const producers = [nsqd.address, down].map((one) => ({
      ...producer(one),
      topics: ['t'],
      tombstones: [false],
    }))
    const lookupd = await upstream(t, { '/nodes': { producers } })
    using admin = new Admin({ lookupd: lookupd.address, allowPartial: true })
    return (await admin.stats({ topic: 't' })).ok
  }
  const complete = { scope: 'cluster' }
  assert.equal(await isOkWith([], down, complete), true)
  assert.equal(await isOkWith([down], down, complete), false, 'its peers still hear it')
  assert.equal(await isOkWith([], 'c:1', complete), false, 'it is not in the cluster')
  assert.equal(await isOkWith([], down, {}), false, 'the node does not tell')
})
