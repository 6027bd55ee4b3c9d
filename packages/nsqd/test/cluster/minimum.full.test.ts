// A node that is older than the oldest release which may share a cluster with this one.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SEED } from '@tsq/testing'

import { SimulatedCluster } from './simulation/cluster.ts'
import type { SimulatedNode } from './simulation/node.ts'

const refusalOf = ({ name }: SimulatedNode): RegExp =>
  new RegExp(`older than 0\\.9\\.0 runs at ${name}, .* Upgrade every node to 0\\.9\\.0 first`)

/** The features that a release does not announce. */
const LATER_FEATURES = {
  '0.8.0': /(?<="locate").*?(?=\])/,
  '0.9.0': /(?<="message_fields").*?(?=\])/,
}

async function addNodeOf(
  cluster: SimulatedCluster,
  release: keyof typeof LATER_FEATURES,
): Promise<SimulatedNode> {
  const node = cluster.add(undefined, undefined, {
    isReleased: true,
    omitsPeerProtocol: release === '0.8.0',
  })
  const publish = node.link.publish.bind(node.link)
  node.link.publish = (subject, body) => {
    const text = Buffer.from(body).toString().replace(LATER_FEATURES[release], '')
    publish(subject, subject === 'status' ? Buffer.from(text) : body)
  }
  assert.ok(await cluster.timeline.until(() => node.isListening, 10_000))
  return node
}

test('a node refuses to join beside one that is too old, names it, and writes nothing', async () => {
  const cluster = new SimulatedCluster(SEED)
  const old = await addNodeOf(cluster, '0.8.0')
  const added = cluster.add()
  await cluster.timeline.pass(5_000)
  assert.equal(added.isListening, false)
  assert.match(cluster.history.violations.join(), refusalOf(old))
  assert.equal(cluster.nats.nodes.byName.size, 1)
})

test('a node joins beside one of the minimum release', async () => {
  const cluster = new SimulatedCluster(SEED)
  const previous = await addNodeOf(cluster, '0.9.0')
  const added = cluster.add()
  await cluster.timeline.pass(5_000)
  assert.deepEqual(cluster.history.violations, [])
  assert.deepEqual(
    added.coordinator.peers.others.map(({ address }) => address),
    [previous.name],
  )
})

test('a node starts after one that was too old has been killed', async () => {
  const cluster = new SimulatedCluster(SEED)
  const old = await addNodeOf(cluster, '0.8.0')
  old.kill()
  const again = cluster.restart(old)
  assert.ok(await cluster.timeline.until(() => again.isListening, 10_000))
  assert.deepEqual(cluster.history.violations, [])
})

test('a running node logs one that is too old once, and does not take it for a peer', async () => {
  const cluster = await SimulatedCluster.start(SEED, 1, 0, false)
  const [running] = cluster.listening as [SimulatedNode]
  const old = await addNodeOf(cluster, '0.8.0')
  await cluster.timeline.pass(20_000)
  const { peers } = running.coordinator
  assert.equal(running.notes.filter((text) => refusalOf(old).test(text)).length, 1)
  assert.deepEqual([peers.others, peers.lacking('results')], [[], [old.name]])
  old.kill()
  await cluster.timeline.pass(20_000)
  assert.deepEqual(peers.lacking('results'), [])
})
