// The replica stream restores what a node loses in a power cut or with its disk.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { BrokerOptions } from '@tsq/broker'

import type { RecordStream } from '../../src/replication/stream/replica-streams.ts'
import { HARSHEST_CUT } from './disks.ts'
import { MemoryStreams } from './stream/memory-streams.ts'
import { ADOPTED_MS, pass, TestNode } from './nodes.ts'

function delivered(node: TestNode, topic: string): string[] {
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
  const other = new TestNode(2, replicaStreams)
  node.broker.subscribe('t', 'c')
  await pass([node, other], 2_000)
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
  await pass([node, other], 250)
  node.link.isCut = true
  await pass([other], ADOPTED_MS)
  assert.deepEqual(delivered(other, 't'), ['later'])
})

test('epochs are not reused after an adoption followed by a disk loss', async () => {
  const replicaStreams = new MemoryStreams()
  const node = await startNode(replicaStreams)
  const other = new TestNode(2, replicaStreams)
  await pass([node, other], 1_000)
  const { epoch } = node.broker.topic('t').own
  await pass([node, other], 1_000)
  node.link.isCut = true
  await pass([other], ADOPTED_MS + 5_000)
  assert.equal(replicaStreams.byName.size, 1)
  const fresh = new TestNode(1, replicaStreams)
  await pass([fresh, other], 10_000)
  assert.ok(fresh.broker.topic('t').own.epoch > epoch)
})

test('newly replicated topics survive the takeover of the others', async () => {
  const replicaStreams = new MemoryStreams()
  const node = new TestNode(1, replicaStreams, undefined, undefined, 'copied')
  const other = new TestNode(2, replicaStreams)
  await pass([node, other], 1_000)
  for (const topic of ['copied', 'plain']) {
    node.broker.channel(topic, 'c')
    node.broker.publish(topic, topic)
  }
  await pass([node, other], 15_000)
  node.link.isCut = true
  await pass([other], ADOPTED_MS)
  assert.deepEqual(delivered(other, 'copied'), ['copied'])
  // `--replicated-topics` has changed.
  const back = new TestNode(1, replicaStreams, node.files.afterKill())
  await pass([back, other], 10_000)
  assert.match(back.notes.join('\n'), /was taken over by b2/)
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

/** The first record is sent twice. */
class RepeatingStreams extends MemoryStreams {
  /** Delivers the duplicate. */
  repeat: (() => Promise<unknown>) | undefined

  override stream(streamName: string): RecordStream {
    const stream = super.stream(streamName)
    const append = (record: Uint8Array, last: number): Promise<number | undefined> => {
      const copy = Buffer.from(record)
      this.repeat ??= () => stream.append(copy, last)
      return stream.append(record, last)
    }
    return { ...stream, append }
  }
}

test('epochs are not reused after a delayed reservation followed by a disk loss', async () => {
  const replicaStreams = new RepeatingStreams()
  const node = await startNode(replicaStreams)
  const { replicator } = node.replication
  // Most of what was reserved at the start is used up.
  replicator.nextEpoch(1_000)
  await pass([node], 1_000)
  const epoch = replicator.nextEpoch(2_000)
  node.link.isCut = true
  await replicaStreams.repeat!()
  const fresh = new TestNode(1, replicaStreams)
  await pass([fresh], 10_000)
  assert.ok(fresh.broker.topic('t').own.epoch > epoch)
})
