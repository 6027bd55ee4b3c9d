// The replica stream restores what a node loses in a power cut or with its disk.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { BrokerOptions } from '@tsq/broker'

import { HARSHEST_CUT } from './disks.ts'
import { MemoryStreams } from './stream/memory-streams.ts'
import { pass, TestNode } from './nodes.ts'
import { takeOver } from './successor.ts'

function delivered(node: Pick<TestNode, 'broker'>, topic: string): string[] {
  const reader = node.broker.subscribe(topic, 'c')
  node.broker.run()
  return reader.deliveries.map(({ body }) => body)
}

async function startNode(
  replicaStreams: MemoryStreams,
  options?: Partial<BrokerOptions>,
): Promise<TestNode> {
  const node = new TestNode(1, replicaStreams, undefined, options)
  await pass([node], 1_000)
  return node
}

test('after a power cut a new channel still exists, and receives the acknowledged messages', async () => {
  const node = await startNode(new MemoryStreams())
  node.broker.channel('t', 'c')
  const ticket = node.broker.publish('t', 'one')
  await pass([node], 250)
  assert.equal(node.broker.outcome('t', ticket), 'acknowledged')
  const back = node.afterPowerCut()
  await pass([back], 2_000)
  assert.ok(back.broker.topic('t').channels.size > 0)
  assert.deepEqual(delivered(back, 't'), ['one'])
})

test('after a power cut finished messages stay finished, if the stream has their checkpoint', async () => {
  const node = await startNode(new MemoryStreams())
  const reader = node.broker.subscribe('t', 'c')
  node.broker.publishMany('t', ['one', 'two', 'three'])
  await pass([node], 250)
  for (const { id } of reader.deliveries.slice(0, 2)) reader.finish({ id })
  await pass([node], 2_000)
  const back = node.afterPowerCut()
  await pass([back], 2_000)
  assert.deepEqual(delivered(back, 't'), ['three'])
})

/** Replaced files survive, including `topics/.home`. Unsynced appends are lost. */
const LATE_CUT = { ...HARSHEST_CUT, isEntryKept: () => true }

/** Stops syncing segments. @param error what the sync reports; undefined if it never completes. */
function breakSyncs({ files, clock }: TestNode, error: Error | undefined): void {
  const segments = new Set<number>()
  const open = files.open.bind(files)
  files.open = (file, mode) => {
    const descriptor = open(file, mode)
    if (file.endsWith('.log')) segments.add(descriptor)
    return descriptor
  }
  const syncLater = files.syncLater.bind(files)
  files.syncLater = (descriptor, done) => {
    if (!segments.has(descriptor)) syncLater(descriptor, done)
    else if (error !== undefined) clock.soon(() => done(error))
  }
}

for (const [what, outcome] of [
  ['failed', new Error('EIO')],
  ['has not ended', undefined],
] as const) {
  test(`a power cut loses no messages whose sync ${what}`, async () => {
    const node = await startNode(new MemoryStreams())
    node.broker.channel('t', 'c')
    await pass([node], 15_000)
    breakSyncs(node, outcome)
    node.broker.publish('t', 'one')
    await pass([node], 20_000)
    const back = node.afterPowerCut(LATE_CUT)
    await pass([back], 2_000)
    assert.deepEqual(delivered(back, 't'), ['one'], back.notes.join('\n'))
  })
}

test('a kill followed by a power cut loses no unsynced messages', async () => {
  const node = await startNode(new MemoryStreams())
  node.broker.channel('t', 'c')
  await pass([node], 1_000)
  node.broker.publish('t', 'one')
  await pass([node], 250)
  const again = node.afterKill()
  await pass([again], 20_000)
  const back = again.afterPowerCut(LATE_CUT)
  await pass([back], 2_000)
  assert.deepEqual(delivered(back, 't'), ['one'], back.notes.join('\n'))
})

test('emptied messages do not return after their segments are deleted', async () => {
  const replicaStreams = new MemoryStreams()
  const node = await startNode(replicaStreams, { maxBytesPerFile: 1_000 })
  node.broker.subscribe('t', 'c')
  await pass([node], 2_000)
  const topic = node.broker.topic('t')
  topic.setPaused(true)
  for (let i = 0; i < 30; i++) {
    node.broker.publish('t', 'x'.repeat(100))
    node.broker.run()
  }
  topic.empty()
  topic.setPaused(false)
  node.broker.publish('t', 'later')
  node.broker.run()
  // As when another channel has its checkpoint written.
  topic.own.deleteUnneeded()
  assert.ok(topic.log.firstSequence > 1)
  topic.setPaused(true)
  await pass([node], 250)
  node.link.isCut = true
  const other = await takeOver(node)
  assert.deepEqual(delivered(other, 't'), ['later'])
})

test('newly replicated topics survive the takeover of the others', async () => {
  const replicaStreams = new MemoryStreams()
  const node = new TestNode(1, replicaStreams, undefined, undefined, 'copied')
  await pass([node], 1_000)
  for (const topic of ['copied', 'plain']) {
    node.broker.channel(topic, 'c')
    node.broker.publish(topic, topic)
  }
  await pass([node], 15_000)
  node.link.isCut = true
  const other = await takeOver(node)
  assert.deepEqual(delivered(other, 'copied'), ['copied'])
  // `--replicated-topics` has changed.
  const back = new TestNode(1, replicaStreams, node.files.afterKill())
  await pass([back], 10_000)
  assert.match(back.notes.join('\n'), /was taken over by b9/)
  assert.deepEqual(delivered(back, 'plain'), ['plain'])
  assert.deepEqual(delivered(back, 'copied'), [])
})

test('a full disk is logged once, not every five seconds', async () => {
  const node = await startNode(new MemoryStreams())
  const replace = node.files.replace.bind(node.files)
  node.files.replace = (file, ...rest) => {
    if (file.includes('.home')) throw new Error('ENOSPC')
    replace(file, ...rest)
  }
  await pass([node], 60_000)
  assert.equal(node.notes.filter((text) => text.includes('ENOSPC')).length, 1)
})

test('an epoch is used only once the stream has its reservation', async () => {
  const replicaStreams = new MemoryStreams()
  const node = await startNode(replicaStreams)
  const { replicator } = node.replication
  replicaStreams.isAway = true
  assert.throws(() => replicator.nextEpoch(10_000), /no quorum to create a topic/)
  replicaStreams.isAway = false
  await pass([node], 3_000)
  assert.equal(replicator.nextEpoch(10_000), 10_001)
})
