// Changed flags, restored backups and copied data paths never lose an acknowledged message.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { doAll, resolvePosition, type MemoryFiles } from '@tsq/broker'
import { MemoryBroker } from '@tsq/broker/testing'

import { HARSHEST_CUT, importTopic } from './disks.ts'
import { MemoryStreams } from './stream/memory-streams.ts'
import { bodies, finishAll, pass, TestNode, twoNodes } from './nodes.ts'
import { takeOver, takeOverStream } from './successor.ts'

const FIRST = ['one', 'three', 'two']

/** What the nodes deliver together, sorted. */
async function delivered(nodes: Pick<TestNode, 'broker' | 'clock'>[], topic = 't', channel = 'c') {
  await pass(nodes, 2_000)
  const readers = nodes.map(({ broker }) => broker.subscribe(topic, channel))
  await pass(nodes, 2_000)
  return readers.flatMap(bodies).toSorted()
}

/** What a node that has left its stream and that stream have together. Both are moved into shards. */
async function moved(node: TestNode, topic = 't', channel = 'c'): Promise<Set<string>> {
  await pass([node], 10_000)
  assert.equal(node.replication.streamName, undefined, node.notes.join('\n'))
  const [streamName] = node.replicaStreams.byName.keys()
  const successor = await takeOverStream(node.replicaStreams, streamName!)
  return new Set(await delivered([node, successor], topic, channel))
}

async function end(node: TestNode, how = 'crash') {
  if (how === 'shutdown') await node.stop()
  node.link.isCut = true
  return node.files.afterKill()
}

async function runUnreplicated(
  files: MemoryFiles,
  use: (broker: MemoryBroker) => void,
  how = 'shutdown',
) {
  const broker = new MemoryBroker({ nodeId: 1 }, files)
  use(broker)
  broker.advance(3_000)
  if (how === 'shutdown') {
    const working = setInterval(() => broker.run(), 1)
    await broker.close()
    clearInterval(working)
  }
  return files.afterKill()
}

function replay(broker: MemoryBroker) {
  const topic = broker.topic('t')
  topic.seekChannel(broker.channel('t', 'c'), doAll(resolvePosition(topic, { kind: 'beginning' }))!)
}

for (const before of ['crash', 'shutdown']) {
  for (const after of ['crash', 'shutdown']) {
    test(`${before}, run without replication, ${after}, takeover: each message is delivered once`, async () => {
      const { replicaStreams, first } = await twoNodes()
      const files = await runUnreplicated(
        await end(first, before),
        (broker) => {
          broker.channel('t', 'added')
          broker.publish('t', 'plain')
          broker.publish('u', 'new topic')
        },
        after,
      )
      const second = await takeOver(first)
      const nodes = [new TestNode(1, replicaStreams, files), second]
      assert.deepEqual(await delivered(nodes), ['one', 'plain', 'three', 'two'])
      assert.deepEqual(await delivered(nodes, 't', 'added'), ['plain'])
      assert.deepEqual(await delivered(nodes, 'u'), ['new topic'])
    })
  }
}

test('messages of a run without replication are replicated when the stream is resumed', async () => {
  const { replicaStreams, first } = await twoNodes()
  const files = await runUnreplicated(await end(first, 'shutdown'), (broker) =>
    broker.publish('t', 'plain'),
  )
  const back = new TestNode(1, replicaStreams, files)
  await pass([back], 2_000)
  assert.equal(back.replication.streamName, first.replication.streamName)
  const second = await takeOver(first)
  assert.deepEqual(await delivered([second]), ['one', 'plain', 'three', 'two'])
})

test('messages that a power cut took survive a run without replication', async () => {
  const { replicaStreams, first } = await twoNodes()
  first.link.isCut = true
  const files = await runUnreplicated(first.files.afterPowerCut(HARSHEST_CUT), (broker) =>
    broker.publish('t', 'plain'),
  )
  assert.deepEqual(
    await moved(new TestNode(1, replicaStreams, files)),
    new Set(['plain', ...FIRST]),
  )
})

test('messages published just before a crash are not duplicated, even after a start without NATS', async () => {
  const { replicaStreams, first } = await twoNodes()
  first.broker.publish('t', 'last')
  await pass([first], 250)
  const offline = first.afterKill()
  offline.link.isCut = true
  await offline.stop()
  const second = await takeOver(first)
  assert.deepEqual(await delivered([new TestNode(1, replicaStreams, offline.files), second]), [
    'last',
    ...FIRST,
  ])
})

for (const isReplicated of [true, false]) {
  test(`a replay of local history ${isReplicated ? 'with' : 'without'} replication survives a takeover`, async () => {
    const { replicaStreams, first } = await twoNodes()
    first.broker.topic('t').changeSettings({ retain_for: '1d' })
    const reader = first.broker.subscribe('t', 'c')
    first.broker.publishMany('t', Array(3).fill('x'.repeat(500_000)))
    await pass([first], 500)
    finishAll(first, reader)
    first.broker.channel('t', 'c').unsubscribe(reader)
    await pass([first], 35_000)
    assert.ok(first.replication.streamBytes < 500_000)
    if (isReplicated) replay(first.broker)
    await pass([first], 1_000)
    const files = isReplicated ? await end(first) : await runUnreplicated(await end(first), replay)
    const second = await takeOver(first)
    assert.equal((await delivered([new TestNode(1, replicaStreams, files), second])).length, 6)
  })
}

test('a topic that was imported while its node was down survives the takeover', async () => {
  const { replicaStreams, first } = await twoNodes()
  const files = importTopic(await end(first), 1, 'old', ['imported'])
  const second = await takeOver(first)
  const nodes = [new TestNode(1, replicaStreams, files), second]
  assert.deepEqual(await delivered(nodes, 'old'), ['imported'])
  assert.deepEqual(await delivered(nodes), FIRST)
})

test('a topic that is deselected and selected again is replicated again', async () => {
  const { replicaStreams, first } = await twoNodes()
  const without = new TestNode(1, replicaStreams, await end(first, 'shutdown'), {}, 'other')
  await pass([without], 1_000)
  await pass([new TestNode(1, replicaStreams, await end(without, 'shutdown'))], 2_000)
  const second = await takeOver(first)
  assert.deepEqual(await delivered([second]), FIRST)
})

test('a topic that was deselected while NATS was unreachable keeps its new messages', async () => {
  const { replicaStreams, first } = await twoNodes()
  const without = new TestNode(1, replicaStreams, await end(first), {}, 'other')
  without.link.isCut = true
  without.broker.publish('t', 'plain')
  await pass([without], 3_000)
  const second = await takeOver(first)
  assert.deepEqual(await delivered([without.afterKill(), second]), ['one', 'plain', 'three', 'two'])
})

test('a backup keeps a topic that a later run removed from the stream', async () => {
  const { replicaStreams, first } = await twoNodes()
  const backup = await end(first, 'shutdown')
  const without = new TestNode(1, replicaStreams, backup.afterKill(), {}, 'other')
  await pass([without], 1_000)
  await end(without)
  assert.deepEqual(await moved(new TestNode(1, replicaStreams, backup)), new Set(FIRST))
})

test('a node that moves to another NATS cluster keeps everything', async () => {
  const { first } = await twoNodes()
  assert.deepEqual(await delivered([new TestNode(1, new MemoryStreams(), await end(first))]), FIRST)
})

test('a node with another id leaves its stream, and loses nothing', async () => {
  const { replicaStreams, first } = await twoNodes()
  assert.deepEqual(await moved(new TestNode(3, replicaStreams, await end(first))), new Set(FIRST))
})

for (const [what, topic, channel] of [
  ['messages', 't', 'c'],
  ['channel', 't', 'added'],
  ['topic', 'u', 'c'],
] as const) {
  test(`restoring a snapshot keeps the ${what} added after it`, async () => {
    const { replicaStreams, first } = await twoNodes()
    const snapshot = first.files.afterKill()
    first.broker.channel(topic, channel)
    first.broker.publish(topic, 'later')
    await pass([first], 500)
    await end(first)
    const expected = what === 'messages' ? ['later', ...FIRST] : ['later']
    const back = new TestNode(1, replicaStreams, snapshot)
    await pass([back], 10_000)
    const isResumed = back.replication.streamName !== undefined
    const found = await (isResumed
      ? delivered([back], topic, channel)
      : moved(back, topic, channel))
    assert.deepEqual([...found], expected)
  })
}

test('a backup that ran without replication and the stream both keep their messages of the same number', async () => {
  const { replicaStreams, first } = await twoNodes()
  const backup = await end(first, 'shutdown')
  const next = new TestNode(1, replicaStreams, backup.afterKill())
  await pass([next], 1_000)
  next.broker.publish('t', 'later')
  await pass([next], 500)
  await end(next)
  const files = await runUnreplicated(backup, (broker) => broker.publish('t', 'plain'))
  const expected = new Set(['later', 'plain', ...FIRST])
  assert.deepEqual(await moved(new TestNode(1, replicaStreams, files)), expected)
})

test('a backup whose log is older than its .home gets the rest from the stream', async () => {
  const { replicaStreams, first } = await twoNodes()
  const backup = first.files.afterKill()
  first.broker.publish('t', 'later')
  await pass([first], 20_000)
  backup.put('/data/topics/.home', (await end(first)).readWhole('/data/topics/.home')!)
  assert.deepEqual(
    await moved(new TestNode(1, replicaStreams, backup)),
    new Set(['later', ...FIRST]),
  )
})

test('a node keeps its messages if its stream was taken over from an older backup of NATS', async () => {
  const { replicaStreams, first } = await twoNodes()
  const stream = replicaStreams.byName.get(first.replication.streamName!)!
  const backup = { last: stream.last, records: new Map(stream.records) }
  first.broker.publish('t', 'later')
  await pass([first], 6_000)
  Object.assign(stream, backup)
  await (await takeOver(first)).settle()
  assert.deepEqual(await delivered([first.afterKill()]), ['later', ...FIRST])
})

for (const [what, nodeId, isOlder] of [
  ['the same id', 1, false],
  ['another id', 3, false],
  ['an older version', 1, true],
] as const) {
  test(`a copy of a running node's data path refuses to start (${what})`, async () => {
    const { replicaStreams, first } = await twoNodes()
    if (isOlder) first.link.presence = replicaStreams.presence
    first.replication.announce()
    await pass([first], 500)
    const copy = new TestNode(nodeId, replicaStreams, first.files.afterKill())
    await pass([first, copy], 10_000)
    await assert.rejects(copy.started, /is a copy of the one that b1:4150 is running on/)
    assert.deepEqual(await delivered([first]), FIRST)
    assert.equal(replicaStreams.byName.size, 2)
  })
}

test('messages that a power cut took survive damage to topic.json', async () => {
  const { replicaStreams, first } = await twoNodes()
  await pass([first], 20_000)
  first.broker.publish('t', 'last')
  await pass([first], 250)
  first.link.isCut = true
  const files = first.files.afterPowerCut({ ...HARSHEST_CUT, isEntryKept: () => true })
  files.put('/data/topics/t/topic.json', Buffer.from('{'))
  assert.deepEqual(await moved(new TestNode(1, replicaStreams, files)), new Set(['last', ...FIRST]))
})

test('a replicated run syncs the segments of a run without replication', async () => {
  const { replicaStreams, first } = await twoNodes()
  const files = await runUnreplicated(await end(first), (broker) => {
    broker.advance(3_000)
    broker.publish('t', 'plain')
  })
  const back = new TestNode(1, replicaStreams, files)
  await pass([back], 20_000)
  const left = back.files.afterPowerCut(HARSHEST_CUT)
  const contents = left
    .list('/data/topics/t')
    .map((name) => left.readWhole(`/data/topics/t/${name}`)!)
  assert.ok(contents.some((content) => content.includes('plain')))
})
