// A partition is reported as lost only if NATS has had it, and by whoever can tell.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { TopicName } from '@tsq/protocol'

import { backUp } from '../cluster-backup/support.ts'
import { TOPIC } from './simulation/clients.ts'
import { clusterWith, leaderOf } from './support.ts'

test('a leader that was replaced does not report the partitions of its successor as lost', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const former = leaderOf(cluster)!
  const other = cluster.listening.find((node) => node !== former)!
  former.link.cutUntilMs = Infinity
  await cluster.timeline.pass(10_000)
  const name = 'newer' as TopicName
  // One in every shard, so also in that of the former leader.
  await cluster.change({ kind: 'set', values: { partitions: 12 } }, name, other)
  await cluster.timeline.pass(1_000)

  // It reads the catalog before a write tells it that it has been fenced.
  const { catalog, shards } = former.coordinator
  catalog.get = (topic) => other.coordinator.catalog.get(topic)
  shards.led.get(0)!.update(name)
  await cluster.timeline.pass(10_000)
  assert.deepEqual(former.replication.totals.losses, [])
})

test('a backup tells a new partition that has no stream yet from an old one that is gone', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const { nats, timeline } = cluster
  const { catalog, operations } = cluster.listening[0]!.coordinator
  nats.shards.create = () => Promise.reject(new Error('no room'))
  const change = { kind: 'set', values: { partitions: 2 } } as const
  operations.change(TOPIC as TopicName, change).catch(() => undefined)
  const count = () => catalog.get(TOPIC)!.layout!.partitions.length
  assert.ok(await timeline.until(() => count() === 2, 10_000))
  for (const node of cluster.nodes) node.kill()

  assert.deepEqual((await backUp(cluster)).report.problems, [])
  nats.shards.byName.delete('0')
  assert.deepEqual((await backUp(cluster)).report.problems, [
    `NATS lacked partition 0 of topic ${TOPIC}, in shard 0`,
  ])
})
