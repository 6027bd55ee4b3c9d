import assert from 'node:assert/strict'
import { describe, it } from 'node:test'

import type { Replication } from '@tsq/admin'

import { startWithCluster } from '../support/admin.ts'
import { topicName } from '../support/fake-cluster.ts'

const HEALTHY = { home: '17_a', state: 'open', term: 1, last_ok_ms: 20 }
const ADOPTED = { home: '17_b1', from: 'b1:4151', state: 'served', message_count: 9, depth: 9 }

describe('the replication summary', () => {
  it("has nsqd's state, the replicated node count, and null for other nodes", async (t) => {
    const { cluster, admin } = await startWithCluster(t, { sampleIntervalMs: 1_000 })
    cluster.replication.set(0, { ...HEALTHY, state: 'no quorum', adopted: [ADOPTED] })
    const { sampler } = admin.admin
    const since = Date.now()
    while (
      sampler.sampledAt <= since ||
      sampler.nodes[0]!.topics.report?.replication === undefined
    ) {
      await new Promise((resolve) => sampler.once('sample', resolve))
    }
    const { json } = await admin.request('GET /api/summary/nodes')
    const [warning] = json['warnings'] as { readonly text: string }[]
    assert.match(warning!.text, /^Nothing can be published to replicated topics on /)
    const nodes = json['nodes'] as { readonly replication: Replication | null }[]
    const [first, second] = nodes.map(({ replication }) => replication)
    assert.deepEqual([first?.state, first?.adopted[0]?.from], ['no quorum', 'b1:4151'])
    assert.equal(second, null)
    const { json: overview } = await admin.request('GET /api/overview')
    const texts = (overview['warnings'] as { readonly text: string }[]).map(({ text }) => text)
    assert.ok(
      texts.some((text) => text.startsWith('Nothing can be published to replicated topics on ')),
    )
    const topic = encodeURIComponent(topicName(0))
    const { json: detail } = await admin.request(`GET /api/summary/topics/${topic}`)
    const summary = detail['topic'] as Readonly<Record<string, number>>
    assert.deepEqual([summary['replicated_node_count'], summary['node_count']], [1, 2])
    // The last report of an unresponsive node is dropped.
    cluster.setBehavior(0, 'refusing')
    while (sampler.problems.length === 0) {
      await new Promise((resolve) => sampler.once('sample', resolve))
    }
    const { json: later } = await admin.request('GET /api/overview')
    assert.ok(!JSON.stringify(later['warnings']).includes('replicated topics'))
  })
})
