import assert from 'node:assert/strict'
import { test } from 'node:test'

import { WATCHING_SUFFIX } from '@tsq/protocol'

import { send } from '../operator.ts'
import { CHANNEL, leaderOf } from '../support.ts'
import { consumerOn, stage } from './support.ts'

for (const failsOver of [false, true]) {
  test(`watching a partitioned topic without channels takes nothing, failover: ${failsOver}`, async () => {
    const { cluster, leader, relay, publish, pass } = await stage({ partitions: 3 })
    const deleting = send(leader, `/channel/delete?cluster=true&channel=${CHANNEL}`)
    assert.equal(await cluster.timeline.wait(deleting), 'OK')
    await publish([0, 1, 2])
    const watcher = consumerOn(relay, { channel: `tail${WATCHING_SUFFIX}`, finishes: true })
    await pass(1_000)
    await publish([3, 4, 5])
    await pass(2_000)
    const all = ['1/1', '2/1', '3/1', '4/1', '5/1', '6/1']
    assert.deepEqual(watcher.seen().toSorted(), all)
    if (failsOver) {
      leader.kill()
      assert.ok(await cluster.timeline.until(() => leaderOf(cluster) !== undefined, 20_000))
    }
    watcher.connection.destroy()
    await pass(10_000)
    const consumer = consumerOn(relay, { channel: 'first', finishes: true })
    await pass(5_000)
    assert.deepEqual(consumer.seen().toSorted(), all)
  })
}
