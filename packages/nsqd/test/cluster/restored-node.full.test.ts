import assert from 'node:assert/strict'
import { test } from 'node:test'

import { encodeRestored, RESTORED_FILE } from '@tsq/broker'
import { SEED } from '@tsq/testing'

import { TOPIC } from './simulation/clients.ts'
import { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'
import { CHANNEL, publishTo } from './support.ts'

/** Of all nodes together. Undefined if none has the channel. */
function depthIn({ listening }: SimulatedCluster): number | undefined {
  const channels = listening.flatMap(
    ({ broker }) => broker.find(TOPIC)?.channels.get(CHANNEL) ?? [],
  )
  return channels.length === 0
    ? undefined
    : channels.reduce((sum, one) => sum + one.stats().depth, 0)
}

for (const [change, count] of [
  [{ kind: 'delete' }, 3],
  [{ kind: 'delete' }, 0],
  [{ kind: 'delete', channel: CHANNEL }, 3],
  [{ kind: 'empty', channel: CHANNEL }, 3],
] as const) {
  test(`a restored node keeps a channel with ${count} messages after an earlier ${JSON.stringify(change)}, but not after a later one`, async () => {
    const cluster = await SimulatedCluster.justUpgraded(SEED, 2)
    const { timeline } = cluster
    const [original, other] = cluster.listening as [SimulatedNode, SimulatedNode]
    await cluster.change({ kind: 'create', channel: CHANNEL }, TOPIC, original)
    for (let id = 0; id < count; id++) await publishTo(cluster, original, { id, key: 0 })
    await timeline.pass(2_000)
    const backup = original.files.afterKill()
    backup.remove('/data/topics/.home')
    backup.replace(`/data/${RESTORED_FILE}`, encodeRestored(new Map([[TOPIC, null]])), true)
    await cluster.change(change, TOPIC, original)
    await timeline.pass(1_000)
    original.kill()

    cluster.holdsMoves = false
    const restored = cluster.add(7, backup)
    await timeline.pass(60_000)
    assert.equal(depthIn(cluster), count)
    await timeline.wait(restored.stop())
    await cluster.change(change, TOPIC, other)
    cluster.restart(restored)
    await timeline.pass(5_000)
    assert.equal(depthIn(cluster), change.kind === 'empty' ? 0 : undefined)
  })
}
