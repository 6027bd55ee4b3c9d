// A consumer whose `from` names a message, through a node that may not lead its partition.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { TOPIC } from '../simulation/clients.ts'
import type { SimulatedCluster } from '../simulation/cluster.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { clusterWith, leaderOf, publishTo } from '../support.ts'

/** Publishes the ids 0 to 7. Returns the message id of 3. */
async function fill(cluster: SimulatedCluster): Promise<string> {
  for (let id = 0; id < 8; id++) {
    assert.ok(await publishTo(cluster, cluster.listening[0]!, { id, key: id }))
    // Other partitions start at the message's time, and the nodes' clocks differ.
    await cluster.timeline.pass(2_000)
  }
  const { bodies } = await consume(cluster, cluster.listening[0]!, 'c')
  return bodies.get(3)!
}

async function consume(
  { timeline }: SimulatedCluster,
  node: SimulatedNode,
  channelAndFrom: string,
) {
  const bodies = new Map<number, string>()
  const errors: string[] = []
  const connection = node.connect({
    onMessage: (messageId, body) => void bodies.set(JSON.parse(body).id, messageId),
    onError: (text) => void errors.push(text),
    onClosed: () => undefined,
  })
  connection.send(`SUB ${TOPIC} ${channelAndFrom}\nRDY 100\n`)
  await timeline.pass(4_000)
  return { bodies, errors, ids: [...bodies.keys()].toSorted((a, b) => a - b) }
}

for (const partitions of [1, 3]) {
  test(`with ${partitions} partitions, every node starts a channel at the message`, async () => {
    const cluster = await clusterWith({ partitions, retain_for: '1d' })
    const messageId = await fill(cluster)
    let count = 0
    for (const node of cluster.listening) {
      for (const from of [messageId, 'id:3']) {
        for (const suffix of ['', '#ephemeral']) {
          const line = `c${count++}${suffix} from=${from}`
          const { ids, errors } = await consume(cluster, node, line)
          assert.deepEqual({ ids, errors }, { ids: [3, 4, 5, 6, 7], errors: [] }, line)
        }
      }
    }
  })
}

test('a message is "not found" only if every partition was searched', async () => {
  const cluster = await clusterWith({ partitions: 1, retain_for: '1d' })
  const messageId = await fill(cluster)
  for (const node of cluster.listening) {
    const { errors } = await consume(cluster, node, 'new from=id:99')
    assert.deepEqual(errors, ['E_SUB_FAILED SUB failed from: message not found'])
  }
  const { shard } = cluster.listening[0]!.coordinator.catalog.get(TOPIC)!.layout!.partitions[0]!
  leaderOf(cluster, shard)!.kill()
  const { errors } = await consume(cluster, cluster.listening[0]!, `new from=${messageId}`)
  assert.match(errors.join(), /from: cannot search for the message/)
})
