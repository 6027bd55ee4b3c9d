import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Admin } from '@tsq/admin/api'

import { NatsWorld } from '../matrix/nats-world.ts'

test('Admin reaches a replicated cluster through one node, and a find is one request', async (t) => {
  const world = await NatsWorld.start(t, 'partitioned')
  const [{ address, api }] = world.nodes as [(typeof world.nodes)[number]]
  using admin = new Admin({ nsqd: address, wholeCluster: true, requestTimeoutMs: 120_000 })
  const settings = { partitions: 4, dedupe_by: 'id', track_ids: true }
  assert.deepEqual((await admin.declare('t', 'c', { settings })).warnings, [])
  await world.settle(30_000)
  const ids = Array.from({ length: 12 }, (_, i) => `job-${i}`)
  for (const id of ids) await admin.replace('t', id, id, { delayMs: 600_000 })

  const { mock } = t.mock.method(api, 'request')
  const now = t.mock.method(performance, 'now', () => 0)
  const holders = new Set<string>()
  for (const publishId of ids)
    holders.add((await admin.findMessage('t', { publishId })).nodes[0]!.node)
  now.mock.restore()
  // One look for new nodes may have been under way.
  assert.ok(mock.callCount() <= ids.length + 2)
  assert.deepEqual(holders, new Set(world.nodes.map(({ process }) => process.name)))
  await assert.rejects(admin.findMessage('t', { publishId: 'no' }), { code: 'MESSAGE_NOT_FOUND' })
  await assert.rejects(admin.countMessages('no', 'c'), { code: 'TOPIC_NOT_FOUND' })
  await assert.rejects(admin.countMessages('t', 'no'), { code: 'CHANNEL_NOT_FOUND' })

  const first = await admin.listMessages('t', 'c', { limit: 7 })
  const { messages } = await admin.listMessages('t', 'c', { after: first.next })
  assert.deepEqual(
    [...first.messages, ...messages].map(({ publishId }) => publishId!).toSorted(),
    ids.toSorted(),
  )
  for (const { id } of messages) assert.deepEqual((await admin.cancel('t', id)).cancelled, ['c'])
  for (const { id } of first.messages)
    assert.deepEqual((await admin.promote('t', id)).promoted, ['c'])
  assert.equal((await admin.countMessages('t', 'c')).waiting, 7)
  assert.equal((await admin.returnDeadLetters('t', 'c')).left, 0)
  assert.deepEqual((await admin.pauseChannel('t', 'c')).warnings, [])
  for (const counted of [
    await admin.deleteTopic('t', { dryRun: true }),
    await admin.deleteChannel('t', 'c', { dryRun: true }),
  ])
    assert.deepEqual([counted.messages, counted.warnings], [7, []])
  assert.equal((await admin.emptyChannel('t', 'c')).messages, 7)
  assert.equal((await admin.stats({ topic: 't' })).topics[0]!.channels[0]!.depth, 0)

  for (const { warnings } of [
    await admin.setSchedule('s', { topic: 't', body: 'x', every: '1h' }),
    await admin.listSchedules(),
    await admin.pauseSchedule('s'),
    await admin.schedule('s'),
    await admin.deleteSchedule('s'),
    await admin.createChannel('t', 'other'),
    await admin.createChannel('t', 'replay', { from: 'beginning' }),
    await admin.seek('t', 'other', 'beginning'),
    await admin.copyChannel('t', 'c', 'copy'),
    await admin.setTopicSettings('t', { retain_for: '1d' }),
    await admin.setChannelSettings('t', 'other', { max_attempts: 3 }),
    await admin.createTopic('new'),
    await admin.createChannel('newer', 'c'),
    await admin.setTopicSettings('newest', { partitions: 2 }),
    await admin.deleteTopic('t'),
  ])
    assert.deepEqual(warnings, [])
  await assert.rejects(admin.deleteTopic('no'), { code: 'TOPIC_NOT_FOUND' })
})
