import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeRestored, RESTORED_FILE } from '@tsq/broker'
import { SEED } from '@tsq/testing'

import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'
import { CHANNEL, publishTo } from './support.ts'

const depthOf = ({ broker }: SimulatedNode) =>
  broker.find(TOPIC)?.channels.get(CHANNEL)?.stats().depth

for (const [change, count] of [
  [{ kind: 'delete' }, 3],
  [{ kind: 'delete' }, 0],
  [{ kind: 'delete', channel: CHANNEL }, 3],
  [{ kind: 'empty', channel: CHANNEL }, 3],
] as const) {
  test(`a restored node keeps a channel with ${count} messages after an earlier ${JSON.stringify(change)}, but not after a later one`, async () => {
    const cluster = await SimulatedCluster.start(SEED, 2)
    const { timeline } = cluster
    const [original, other] = cluster.listening as [SimulatedNode, SimulatedNode]
    await cluster.change({ kind: 'create', channel: CHANNEL }, TOPIC, original)
    for (let id = 0; id < count; id++) await publishTo(cluster, original, { id, key: 0 })
    await timeline.pass(2_000)
    const backup = original.files.afterKill()
    backup.remove('/data/topics/.home')
    backup.replace(`/data/${RESTORED_FILE}`, encodeRestored(new Map([[TOPIC, null]])), true)
    await cluster.change(change, TOPIC, original)
    await timeline.wait(original.stop())

    const restored = cluster.add(7, backup)
    await timeline.pass(5_000)
    assert.equal(depthOf(restored), count)
    await timeline.wait(restored.stop())
    await cluster.change(change, TOPIC, other)
    const restarted = cluster.restart(restored)
    await timeline.pass(5_000)
    assert.equal(depthOf(restarted), change.kind === 'empty' ? 0 : undefined)
  })
}
