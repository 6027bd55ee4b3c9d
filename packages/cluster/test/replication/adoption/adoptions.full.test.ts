// Adoption: local folders, deleted streams and failed restores.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ChannelName } from '@tsq/protocol'

import { ENTRY, readRecord } from '../../../src/replication/record/record.ts'
import { replicationSnapshot } from '../../../src/replication/stats.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'
import { ADOPTED_MS, bodies, finishAll, pass, TestNode, twoNodes } from '../nodes.ts'
import { recordBytes } from '../reading/entry-builders.ts'

test('the folders of earlier adoptions are removed, even late, and nothing else is', async () => {
  const { first, second } = await twoNodes()
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  second.link.isCut = true
  const files = second.files.clone()
  const remove = files.removeFolderLater.bind(files)
  const doomed: string[] = []
  files.removeFolderLater = (folder) => doomed.push(folder)
  const back = new TestNode(2, second.replicaStreams, files)
  await pass([back], 5_000)
  assert.equal(back.replication.adopted[0]?.depth, 3, back.notes.join('\n'))
  for (const folder of doomed) remove(folder)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
  assert.equal(files.list('/data/adopted').length, 1)
})

test('deleting an adopted stream does not cause a reconnect to NATS', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  await replicaStreams.delete(first.replication.streamName!)
  await pass([second], 30_000)
  assert.equal(second.link.reconnects, 0)
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
})

test('emptying a channel is confirmed only once the adopted stream has it too', async () => {
  const { first, second } = await twoNodes()
  first.broker.channel('t', 'another')
  first.broker.publish('t', 'four')
  await pass([first, second], 1_000)
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  const { replication, link } = second
  link.refuses = (streamName) => streamName === first.replication.streamName
  const topic = second.broker.topic('t')
  const { durability } = topic.parts.find(({ kind }) => kind === 'adopted')!
  topic.emptyChannel(topic.channels.get('c' as ChannelName)!)
  let isWritten: boolean | undefined
  void durability.confirm().then(() => (isWritten = true))
  await pass([second], 5_000)
  assert.equal(isWritten, undefined)
  link.refuses = () => false
  await pass([second], 2_000)
  assert.equal(isWritten, true)
  // The stream is then settled and deleted.
  for (const channel of topic.channels.values()) topic.emptyChannel(channel)
  void durability.confirm().then(() => (isWritten = true))
  isWritten = undefined
  await pass([second], 5_000)
  assert.deepEqual([isWritten, replication.adopted[0]?.state], [true, 'settled'])
})

test('a drained node counts as stopped, and not as failing, until its stream is adopted', async () => {
  const { first, second } = await twoNodes()
  await first.stop(true)
  await pass([second], 8_000)
  assert.deepEqual(
    second.replication.silent.map(({ why }) => why),
    ['stopped'],
  )
  await pass([second], ADOPTED_MS)
  assert.equal(second.replication.adopted.length, 1)
})

for (const isDrained of [true, false]) {
  test(`the other nodes ${isDrained ? 'report a drained node' : 'take no stopped node'} as drained, even with --adopt-stopped-after=0`, async () => {
    const replicaStreams = new MemoryStreams()
    const first = new TestNode(1, replicaStreams, undefined, {}, '*', 0)
    const second = new TestNode(2, replicaStreams)
    await pass([first, second], 1_000)
    await first.stop(isDrained)
    const reported = () => {
      const { silent, adopted } = replicationSnapshot(second.replication)
      return [silent, adopted].map((streams) => streams.map(({ drained }) => drained === true))
    }
    await pass([second], 12_000)
    assert.deepEqual(reported(), [[isDrained], []])
    await pass([second], ADOPTED_MS)
    assert.deepEqual(reported(), [[], [isDrained]])
  })
}

test('a stream whose node died before its first record is deleted', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  await replicaStreams.create('3_empty', 3, 'key')
  await pass([first, second], 10_000)
  assert.ok(replicaStreams.byName.has('3_empty'))
  await pass([first, second], 15_000)
  assert.deepEqual(
    [...replicaStreams.byName.keys()],
    [first.replication.streamName, second.replication.streamName],
  )
})

test('a node whose new stream is deleted before its first record creates another', async () => {
  const replicaStreams = new MemoryStreams()
  const node = new TestNode(1, replicaStreams)
  const { create } = node.link
  node.link.create = async (streamName, ...rest) => {
    await create(streamName, ...rest)
    node.link.create = create
    await replicaStreams.delete(streamName)
  }
  await pass([node], 5_000)
  assert.deepEqual([...replicaStreams.byName.keys()], [node.replication.streamName])
})

test("the log names each stream without a quorum, and mentions publishes only for the node's own", async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  second.notes.length = 0
  replicaStreams.isAway = true
  await pass([second], 20_000)
  const logged = second.notes.map((text) => text.replaceAll(/\d+ s/g, '# s')).toSorted()
  const [adopted, own] = [first, second].map(
    ({ replication }) => `replica stream ${replication.streamName}`,
  )
  assert.deepEqual(logged, [
    `REPLICATION: ${adopted}: no quorum for # s`,
    `REPLICATION: ${own}: no quorum for # s: publishes wait`,
    `REPLICATION: ${own}: no quorum: NATS has not acknowledged for # s. Publishes are refused until it does`,
  ])
})

test('an adopted stream that was deleted from NATS is still served after a restart', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  await pass([second], ADOPTED_MS)
  await replicaStreams.delete(first.replication.streamName!)
  // The second restart finds the folder that the first one served.
  const again = second.afterKill()
  await pass([again], 5_000)
  await again.stop()
  const back = new TestNode(2, replicaStreams, again.files)
  await pass([back], 5_000)
  assert.equal(back.replication.adopted[0]?.from, 'b1:4151', back.notes.join('\n'))
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
  finishAll(back, reader)
  await pass([back], 5_000)
  assert.equal(back.replication.adopted[0]?.state, 'settled')
  assert.deepEqual(back.files.list('/data/adopted'), [])
})

test('a topic that an adopter could not open before it stopped is not lost', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  const { files } = second
  const list = files.list.bind(files)
  files.list = (folder) => {
    if (/adopted.1_[\w-]+.topics.t$/.test(folder)) throw new Error('EIO')
    return list(folder)
  }
  await pass([second], ADOPTED_MS)
  assert.match(second.broker.notes.join('\n'), /not served yet/)
  await second.stop()
  files.list = list
  const back = new TestNode(2, replicaStreams, files)
  await pass([back], 2_000)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back], 2_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
})

/** Nothing can be written for adopted streams. */
function fill({ files }: TestNode): void {
  const open = files.open.bind(files)
  files.open = (file, mode) => {
    if (file.includes('/adopted/')) throw new Error('ENOSPC')
    return open(file, mode)
  }
}

test('a stream that does not fit on one node is adopted by another', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const third = new TestNode(3, replicaStreams)
  await pass([first, second, third], 2_000)
  first.link.isCut = true
  fill(second)
  third.link.isCut = true
  await pass([second, third], ADOPTED_MS)
  assert.match(second.notes.join('\n'), /ENOSPC/)
  third.link.isCut = false
  await pass([second, third], 2 * ADOPTED_MS)
  const reader = third.broker.subscribe('t', 'c')
  await pass([third], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], third.notes.join('\n'))
})

test('records that a former stream leader lacks are not treated as lost', async () => {
  const { first, second } = await twoNodes()
  first.link.isCut = true
  const { link } = second
  const { recover } = link
  let vain = 0
  link.read = async () => []
  link.recover = async (...args) =>
    ++vain <= 5 ? { cause: 'lost', end: Infinity } : recover(...args)
  await pass([second], ADOPTED_MS + 5_000)
  const reader = second.broker.subscribe('t', 'c')
  await pass([second], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'], second.notes.join('\n'))
  assert.equal(second.replication.totals.lostRecords, 0)
})

test('a stream that is deleted during the restore is abandoned', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  second.link.read = async (streamName, from) => {
    await replicaStreams.delete(streamName)
    return replicaStreams.read(streamName, from)
  }
  await pass([second], ADOPTED_MS + 10_000)
  assert.deepEqual(second.replication.adopted, [], second.notes.join('\n'))
})

test('a stream in a newer format is left intact for a newer node', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  first.link.isCut = true
  const streamName = first.replication.streamName!
  const stored = replicaStreams.byName.get(streamName)!
  const { term, entries } = readRecord((await replicaStreams.lastOwner(streamName))!.record)!
  const ownerRecord = JSON.parse(entries[0]!.body.toString()) as { format: number }
  const newer = Buffer.from(JSON.stringify({ ...ownerRecord, format: ownerRecord.format + 1 }))
  stored.last += 1
  const record = recordBytes([{ kind: ENTRY.owner, topic: 0, body: newer }], term)
  stored.records.set(stored.last, record)
  const before = stored.last
  await pass([second], ADOPTED_MS)
  assert.match(second.notes.join('\n'), /b1:4150's replica stream \S+ \(.*\) needs a newer tsq/)
  assert.equal(second.replication.silent[0]?.why, 'needs a newer tsq')
  assert.equal(stored.last, before)
})

test('a stream with a damaged owner record is reported once and kept, and its node starts', async () => {
  const { replicaStreams, first, second } = await twoNodes()
  const name = first.replication.streamName!
  first.link.isCut = true
  const { number, record } = (await replicaStreams.lastOwner(name))!
  const lastOwner = replicaStreams.lastOwner.bind(replicaStreams)
  replicaStreams.lastOwner = async (streamName) =>
    streamName === name ? { number, record: Buffer.alloc(record.length) } : lastOwner(streamName)
  await pass([second], 2 * ADOPTED_MS)
  assert.equal(second.notes.filter((one) => one.includes('owner record is damaged')).length, 1)
  const back = first.afterKill()
  await pass([back, second], 10_000)
  assert.match(back.notes.join('\n'), /has a damaged owner record; starting a new stream/)
  const reader = back.broker.subscribe('t', 'c')
  await pass([back, second], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'two', 'three'])
  assert.ok(replicaStreams.byName.has(name))
})
