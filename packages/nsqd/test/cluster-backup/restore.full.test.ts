// Restoring a cluster's backup, on the simulated cluster.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { locateMessage } from '@tsq/broker'
import { BackupTool } from '@tsq/cluster/testing'

import { send } from '../cluster/operator.ts'
import { TOPIC } from '../cluster/simulation/clients.ts'
import { CHANNEL, clusterWith, leaderOf, publishTo } from '../cluster/support.ts'
import {
  assertDelivered,
  backUp,
  consume,
  emptyCluster,
  publish,
  range,
  restore,
  startNodes,
} from './support.ts'

/** Messages 0 to 4 are finished, and 5 to 19 are pending. */
async function backedUp(partitions = 2) {
  const cluster = await clusterWith({ partitions })
  await publish(cluster, range(0, 5))
  await consume(cluster)
  await publish(cluster, range(5, 20), 'x'.repeat(5_000))
  await cluster.timeline.pass(3_000)
  return { cluster, file: (await backUp(cluster)).file }
}

test('a restored cluster keeps order, deduplicates retries and reuses no message id', async () => {
  const { cluster, file } = await backedUp()
  await publish(cluster, range(20, 30))
  const original = await consume(cluster)
  const issued = [...original.messageIds]
  for (const offset of [1, 2]) {
    const target = emptyCluster(offset)
    const report = await restore(target, file)
    assert.deepEqual(report.problems, [])
    assert.match(report.notes.join(), /no nsqd of this cluster is running/)
    await startNodes(target)
    await publish(target, [...range(0, 20), ...range(30, 40)])
    const restored = await consume(target)
    assertDelivered(restored, [...range(5, 20), ...range(30, 40)])
    for (const [i, id] of restored.ids.entries()) {
      const messageId = restored.messageIds[i]!
      if (id < 20) assert.equal(messageId, original.messageIds[original.ids.indexOf(id)])
      else assert.ok(!issued.includes(messageId), messageId)
    }
    issued.push(...restored.messageIds)
    assert.deepEqual(target.history.violations, [])
  }
})

test('a restore wins over an earlier deletion, discards what was published since only on request, and is safe to repeat', async () => {
  const { cluster, file } = await backedUp()
  await cluster.change({ kind: 'empty', channel: CHANNEL })
  await cluster.change({ kind: 'delete' })
  await cluster.timeline.pass(4_000)
  // A producer recreates the topic.
  await publish(cluster, [100])
  const { notes } = await restore(cluster, file, { replaces: true })
  assert.match(notes.join(), /discarded the current messages of topic invoices \(1 unfinished/)
  await publish(cluster, range(15, 25))
  for (const replaces of [false, true]) {
    assert.match((await restore(cluster, file, { replaces })).notes.join(), /already restored/)
  }
  assertDelivered(await consume(cluster), range(5, 25))

  // A later deletion applies, and can be undone again.
  await cluster.change({ kind: 'delete' })
  await restore(cluster, file)
  assertDelivered(await consume(cluster), range(5, 20))
  assert.deepEqual(cluster.history.violations, [])
})

test('a topic that exists is replaced only on request', async () => {
  const { cluster, file } = await backedUp()
  await consume(cluster)
  await publish(cluster, range(20, 25))
  await cluster.timeline.pass(3_000)
  const { last } = cluster.nats.catalog
  await assert.rejects(restore(cluster, file), /already has .*--replace.*Nothing was changed/)
  await assert.rejects(restore(cluster, file, { topics: ['typo'] }), /no topic "typo"; it has: /)
  const { notes } = await restore(cluster, file, { replaces: true, isDryRun: true })
  assert.match(notes.join(), /would discard .*\(5 unfinished in channel \w+\)/)
  const declined = { replaces: true, confirm: () => Promise.reject(new Error('aborted')) }
  await assert.rejects(restore(cluster, file, declined), /aborted/)
  assert.equal(cluster.nats.catalog.last, last)
  const report = await restore(cluster, file, { replaces: true })
  assert.match(report.notes.join(), /discarded .*\(5 unfinished/)
  assertDelivered(await consume(cluster), range(5, 20))
})

test('an incomplete backup replaces no topic, and is restored once that is deleted', async () => {
  const { cluster } = await backedUp()
  const { byName } = cluster.nats.shards
  const { records, last } = byName.get('0')!
  const record = records.get(last - 1)!
  records.delete(last - 1)
  const { file } = await backUp(cluster)
  records.set(last - 1, record)
  await publish(cluster, range(20, 25))
  for (const isDryRun of [true, false]) {
    await assert.rejects(
      restore(cluster, file, { replaces: true, isDryRun }),
      /may be incomplete \(NATS had lost records.*delete the topic first. Nothing was changed/,
    )
  }
  assertDelivered(await consume(cluster), range(5, 25))
  await cluster.change({ kind: 'delete' })
  assert.equal((await restore(cluster, file)).problems.length, 1)
})

test('a request from before the backup is not applied again after a restore', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  const empty = ({ timeline, listening }: typeof cluster) =>
    timeline.wait(send(listening[0]!, '/channel/empty?channel=c&request_id=job'))
  await empty(cluster)
  await publish(cluster, range(0, 5))
  const target = emptyCluster()
  await restore(target, (await backUp(cluster)).file)
  await startNodes(target)
  assert.equal(await empty(target), 'OK')
  assertDelivered(await consume(target, 8_000), range(0, 5))
})

test('an interrupted restore refuses publishes, and continues without repeating a partition', async () => {
  const { file } = await backedUp()
  const target = emptyCluster()
  const { nats, timeline } = target
  await startNodes(target)
  const tool = new BackupTool(nats)
  const onProgress = ({ topic }: { topic: string }) => topic === 'shard 1' && tool.kill()
  void tool.restore(file, { onProgress })
  assert.ok(await timeline.until(() => tool.clock.isDead, 60_000))
  await timeline.pass(15_000)
  assert.equal(await publishTo(target, target.listening[0]!, { id: 20, key: 0 }), false)
  await assert.rejects(target.change({ kind: 'set', values: { partitions: 3 } }), /being restored/)
  assert.match((await backUp(target)).report.problems.join(), /restore of topic .* not complete/)
  const early = await consume(target)
  assert.ok(early.ids.length > 0 && early.ids.length < 15)

  await restore(target, file)
  await publish(target, range(15, 25))
  assertDelivered({ ids: [...early.ids, ...(await consume(target)).ids] }, range(5, 25))
  assert.deepEqual(target.history.violations, [])
})

test('a restore that loses NATS says that it is incomplete', async () => {
  const { file } = await backedUp(1)
  const { nats, timeline } = emptyCluster()
  const tool = new BackupTool(nats)
  const onProgress = () => (tool.link.cutUntilMs = Infinity)
  await assert.rejects(
    timeline.wait(tool.restore(file, { onProgress })),
    /cannot write shard 0.*incomplete: run the same command again/,
  )
})

test('a restore is refused while a node runs that is too old', async () => {
  const { file } = await backedUp(1)
  const target = emptyCluster()
  await startNodes(target)
  const { link } = target.listening[0]!
  const announce = link.publish.bind(link)
  link.publish = (subject, body) =>
    announce(subject, Buffer.from(Buffer.from(body).toString().replace(',"message_fields"', '')))
  await assert.rejects(
    restore(target, file),
    /older than 0\.9\.0 runs at node1.*Nothing was changed/,
  )
})

test('a partition that NATS loses after its restore is reported by a backup and by its leader', async () => {
  const { file } = await backedUp()
  const target = emptyCluster()
  await restore(target, file)
  assert.deepEqual((await backUp(target)).report.problems, [])
  await target.nats.shards.delete('1')
  assert.match(
    (await backUp(target)).report.problems.join(),
    /^NATS lacked partition 1 [^,]*, in shard 1$/,
  )
  await startNodes(target)
  await target.timeline.pass(15_000)
  const losses = target.listening.flatMap(({ replication }) => replication.totals.losses)
  assert.deepEqual(
    losses.map(({ what }) => /lost the partition .* in shard (\d)/.exec(what)?.[1]),
    ['1'],
  )
})

test('the id of a message from after the backup names none of the restored topic', async () => {
  const cluster = await clusterWith({ partitions: 1 })
  await publish(cluster, [0])
  const { file } = await backUp(cluster)
  await publish(cluster, [1])
  const [kept, gone] = (await consume(cluster)).messageIds
  await restore(cluster, file, { replaces: true })
  await publish(cluster, [2])
  const leader = leaderOf(cluster)!
  const find = (id: string) => locateMessage(leader.broker.find(TOPIC)!, id, 0)
  assert.equal(find(kept!)?.isStored, true)
  assert.equal(find(gone!), undefined)
  for (const target of [`/message/cancel?id=${gone}`, `/channel/seek?channel=c&to=${gone}`]) {
    assert.match(await cluster.timeline.wait(send(leader, target)), /^404 MESSAGE_NOT_FOUND/)
  }
  assertDelivered(await consume(cluster), [0, 2])
})

test('a restore claims a shard 3 times while nodes take it back', async () => {
  const { file } = await backedUp(1)
  const restoreLosing = async (times: number) => {
    const target = emptyCluster()
    const { nats, timeline } = target
    await startNodes(target)
    const tool = new BackupTool(nats)
    let left = times
    // A node takes the shard back while the restore cannot reach NATS.
    const onProgress = () => {
      if (tool.link.cutUntilMs <= timeline.now && left-- > 0)
        tool.link.cutUntilMs = timeline.now + 30_000
    }
    await timeline.wait(tool.restore(file, { onProgress }), 300_000)
    return consume(target, 12_000)
  }
  assertDelivered(await restoreLosing(2), range(5, 20))
  await assert.rejects(restoreLosing(3), /cannot write shard 0: .*another node.*incomplete/)
})
