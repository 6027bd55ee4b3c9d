import assert from 'node:assert/strict'
import { test } from 'node:test'

import { beginPublish, clusterWith, leaderOf } from '../support.ts'

test('a publish that failed with the former leader is not blamed on the new one', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const former = leaderOf(cluster)!
  const others = cluster.listening.filter((node) => node !== former)
  former.coordinator.shards.led.get(0)!.append = () => new Promise(() => undefined)
  const responses = others.map((node, id) => beginPublish(node, id))
  await cluster.timeline.pass(100)
  former.link.cutUntilMs = Infinity
  assert.ok(
    await cluster.timeline.until(
      () => others.some(({ coordinator }) => coordinator.leads(0)),
      20_000,
    ),
  )
  for (let second = 0; second < 15; second++) {
    await cluster.timeline.pass(1_000)
    for (const { coordinator } of others)
      assert.equal(coordinator.routing.forwarderOf(0).stall, undefined)
  }
  assert.deepEqual(responses, [['closed'], ['closed']])
})
