import assert from 'node:assert/strict'
import { test } from 'node:test'

import { REQUIRED } from '@tsq/admin/queue-settings'
import { channelIn, settingsOf } from '@tsq/cluster'
import type { ChannelName, TopicName } from '@tsq/protocol'
import { SEED } from '@tsq/testing'

import { Declaration } from '../../src/declare/declaration.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { SimulatedCluster } from '../cluster/simulation/cluster.ts'
import { QUEUE_TOPIC, queueChannel } from './former.ts'

const LIMITED = 'limited' as ChannelName
const UNLIMITED = 'unlimited' as ChannelName

for (const partitions of [0, 3]) {
  test(`the catalog's queues are converted on every node, with ${partitions} partitions`, async () => {
    const cluster = await SimulatedCluster.start(SEED)
    const { timeline, nodes } = cluster
    await cluster.change({
      kind: 'set',
      values: { ...QUEUE_TOPIC, ...(partitions && { partitions }) },
    })
    await cluster.change({ kind: 'set', channel: UNLIMITED, values: queueChannel() })
    const values = queueChannel({ rate: 5 }, { version: 7 })
    await cluster.change({ kind: 'set', channel: LIMITED, values })
    await timeline.pass(2_000)

    // Another node makes the changes, since it has read the entry in its former shape.
    const node = nodes[1]!
    await cluster.change({ kind: 'set', channel: UNLIMITED, values: { rate: 2 } }, TOPIC, node)
    const older = new Declaration(node, TOPIC as TopicName, LIMITED, 6)
    await timeline.wait(older.applySettings({ settings: { rate: 9, ...REQUIRED }, defaults: {} }))
    await timeline.pass(2_000)
    for (const { broker, replication } of nodes) {
      const entry = replication.coordinator!.catalog.get(TOPIC)
      const states = [LIMITED, UNLIMITED].map((name) => {
        const { rate, rateScope } = broker.find(TOPIC)!.settings.forChannel(name)
        return [rate, rateScope, settingsOf(channelIn(entry, name)!)['rate_scope']].join()
      })
      assert.deepEqual(states, ['5,node,node', '2,cluster,cluster'])
    }
  })
}
