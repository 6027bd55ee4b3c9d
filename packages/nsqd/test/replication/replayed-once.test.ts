// A seek replays each message once, although the adopter and the node that has returned both have it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ADOPTED_MS, bodies, pass, TestNode, twoNodes } from '@tsq/cluster/testing'
import { Admin } from '@tsq/admin/api'
import { TRANSPORT, type Transport } from '@tsq/admin'
import { TimeSlicer } from '@tsq/broker'

import { adminRoutes } from '../../src/http/admin/admin-routes.ts'

function adminOf(nodes: Readonly<Record<string, TestNode>>) {
  const transport: Transport = {
    lookupds: [],
    discover: async () => ({ addresses: Object.keys(nodes), failed: [], warnings: [] }),
    async request(address, { path, params }) {
      const { broker, replication, clock } = nodes[address]!
      if (path === '/info') return { features: ['replay', 'keep_unread'] }
      if (path === '/stats') return { replication: { adopted: replication.adopted } }
      const routes = adminRoutes({ broker, slicer: new TimeSlicer(clock) })
      const request = { query: new Map(Object.entries(params)) }
      return (await routes.find((route) => route.path === path)!.handle(request as never)) as never
    },
    close() {},
  }
  const options = { allowPartial: false, [TRANSPORT]: transport }
  return new Admin(options)
}

for (const keepUnread of [false, true]) {
  for (const isHistoryKept of [true, false]) {
    test(`keepUnread=${keepUnread}, the node returns ${isHistoryKept ? 'with' : 'without'} its disk`, async () => {
      const { first, second, replicaStreams } = await twoNodes()
      first.broker.t.changeSettings({ retain_for: '1h' })
      await pass([first, second], 3_000)
      first.link.isCut = true
      await pass([second], ADOPTED_MS)
      const back = isHistoryKept ? first.afterKill() : new TestNode(3, replicaStreams)
      await pass([back, second], 5_000)
      back.broker.channel('t', 'c')
      back.broker.publish('t', 'four')
      await pass([back, second], 1_000)
      const admin = adminOf({ adopter: second, back })
      const seeking = admin.seek('t', 'c', 'beginning', { keepUnread })
      await pass([back, second], 1_000) // a seek is confirmed once it is replicated
      const { messages, skipped } = await seeking
      assert.deepEqual([messages, skipped], [4, 0])
      const readers = [back, second].map(({ broker }) => broker.subscribe('t', 'c'))
      await pass([back, second], 2_000)
      assert.deepEqual(readers.flatMap(bodies).toSorted(), ['four', 'one', 'three', 'two'])
    })
  }
}
