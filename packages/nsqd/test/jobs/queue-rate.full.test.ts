// A queue's rate is the whole queue's, unless someone has chosen another scope.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { REQUIRED } from '@tsq/admin/queue-settings'
import type { TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { Declaration } from '../../src/declare/declaration.ts'
import { consumerOn } from '../cluster/remote/support.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { CHANNEL, publishTo } from '../cluster/support.ts'
import { call } from '../support/http.ts'
import { withAdmin } from './support.ts'

async function queueOn(t: TestContext, options = {}) {
  const { admin, nsqd } = await withAdmin(t, options)
  const declare = async (settings: object, channel = 'c') => {
    const declared = await admin.declare('t', channel, { settings: { ...settings, ...REQUIRED } })
    return declared.settings['rate_scope']
  }
  const scope = async (channel = 'c') =>
    (await admin.channelSettings('t', channel)).nodes[0]!.settings['rate_scope']
  return { admin, nsqd, declare, scope }
}

test("a queue's rate is the whole queue's, and a later declaration changes nothing", async (t) => {
  const { admin, declare, scope } = await queueOn(t)
  assert.equal(await declare({}), 'cluster')
  assert.equal(await declare({ rate: '10/h' }), 'cluster')
  const again = await admin.declare('t', 'c', { settings: { rate: '10/h', ...REQUIRED } })
  assert.deepEqual([again.changed, again.warnings], [false, []])
  assert.equal(await declare({}), 'cluster')
  assert.equal(await declare({ rate: 5, rate_scope: 'node' }), 'node')
  assert.equal(await declare({ rate: 6 }), 'node')
  for (let i = 0; i < 2; i++) assert.equal(await declare({ rate: 6, rate_scope: null }), 'cluster')
  await admin.setTopicSettings('t', { rate_scope: 'node' })
  assert.equal(await scope(), 'node')
})

test('so is that of a queue from Python or Go, and of one that starts at a position', async (t) => {
  const { admin, nsqd, scope } = await queueOn(t)
  const target = '/channel/declare?topic=t&channel=c&queue=true&cluster=true'
  await call(nsqd.httpAddress, 'PUT', target, '{"settings":{"rate":"10/h"}}')
  await admin.declare('t', 'late', { from: 'beginning', settings: { rate: 5, ...REQUIRED } })
  assert.deepEqual([await scope(), await scope('late')], ['cluster', 'cluster'])
})

test("the configuration's scope wins without a warning, and an ephemeral channel counts for itself", async (t) => {
  const { admin } = await queueOn(t, { topics: [{ match: 't', rate_scope: 'node' }] })
  const declared = await admin.declare('t', 'c', { settings: { rate: 5, ...REQUIRED } })
  assert.deepEqual([declared.settings['rate_scope'], declared.warnings], ['node', []])
  assert.equal(await (await queueOn(t)).declare({ rate: 5 }, 'c#ephemeral'), 'node')
})

for (const partitions of [6, 0]) {
  test(`three replicated nodes start ten jobs under 10/h, with ${partitions} partitions`, async () => {
    // The node that counts is the oldest, which need not be the one that got the declaration.
    for (const declaring of [0, 2]) {
      const cluster = await SimulatedCluster.start(SEED)
      const { timeline, nodes } = cluster
      const declaration = new Declaration(nodes[declaring]!, TOPIC as TopicName, CHANNEL)
      const settings = { rate: '10/h', ...REQUIRED }
      await timeline.wait(declaration.applySettings({ settings, defaults: { partitions } }))
      await timeline.pass(2_000)
      for (let id = 0; id < 60; id++)
        assert.ok(await publishTo(cluster, nodes[id % 3]!, { id, key: id }))
      const consumers = nodes.map((node) => consumerOn(node, { ready: 20, finishes: true }))
      await timeline.pass(10_000)
      assert.equal(consumers.flatMap(({ received }) => received).length, 10)
      const leaders = nodes.filter(({ broker }) => broker.find(TOPIC)!.parts.length > 1)
      assert.ok(leaders.length > 0)
      for (const { broker } of leaders) {
        const { rateWaitMs } = broker.find(TOPIC)!.channels.get(CHANNEL)!.throttle
        assert.ok(rateWaitMs > 3_580_000 && rateWaitMs < 3_600_000, `${rateWaitMs}`)
      }
    }
  })
}
