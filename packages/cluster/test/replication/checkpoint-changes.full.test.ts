// A channel with many deferred messages replicates only what changes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { cancelMessage, doAll, encodeForReplica } from '@tsq/broker'

import {
  ENTRY,
  readRecord,
  RecordBuffer,
  type EntryKind,
} from '../../src/replication/record/record.ts'
import { bodies, pass, twoNodes } from './nodes.ts'
import { takeOver } from './successor.ts'
import type { MemoryStreams } from './stream/memory-streams.ts'

const DEFERRED = 1_500

/** Of `one`, `two` and `three`, the first two are finished after the stream got its last whole checkpoint. */
async function withChanges() {
  const { replicaStreams, first } = await twoNodes()
  const nodes = [first]
  for (let i = 0; i < DEFERRED; i++) first.broker.publish('t', 'later', 3_600_000)
  const reader = first.broker.subscribe('t', 'c')
  await pass(nodes, 2_000)
  const before = entriesIn(replicaStreams).length
  for (const delivery of reader.take().slice(0, 2)) {
    reader.finish(delivery)
    first.broker.publish('t', 'later', 3_600_000)
    await pass(nodes, 2_000)
  }
  const added = (kind: number): number[] =>
    entriesIn(replicaStreams)
      .slice(before)
      .flatMap((entry) => (entry.kind === kind ? [entry.body.length] : []))
  /** What another node delivers at once when the first has failed, and how many messages it defers. */
  const restored = async (): Promise<[string[], number]> => {
    first.link.isCut = true
    const second = await takeOver(first)
    const next = second.broker.subscribe('t', 'c')
    await pass([second], 1_000)
    return [bodies(next), second.broker.channel('t', 'c').stats().deferredCount]
  }
  return { replicaStreams, first, nodes, reader, added, restored }
}

function recordsOf({ byName }: MemoryStreams): Map<number, Buffer> {
  return [...byName.values()][0]!.records
}

function entriesIn(replicaStreams: MemoryStreams) {
  return [...recordsOf(replicaStreams).values()].flatMap((record) => readRecord(record)!.entries)
}

test('the stream gets only the changes, and the node that restores it applies them', async () => {
  const { added, restored } = await withChanges()
  assert.deepEqual(added(ENTRY.channel), [])
  assert.ok(Math.max(...added(ENTRY.channelChanges)) < 100)
  assert.deepEqual(await restored(), [['three'], DEFERRED + 2])
})

test('a reader that skips the changes loses nothing', async () => {
  const { replicaStreams, restored } = await withChanges()
  const records = recordsOf(replicaStreams)
  for (const [number, bytes] of records) {
    const { entries, term, writer } = readRecord(bytes)!
    const record = new RecordBuffer(bytes.length)
    for (const { kind, topic, body, isMore } of entries) {
      record.add((kind === ENTRY.channelChanges ? 99 : kind) as EntryKind, topic, [body], isMore)
    }
    records.set(number, record.finish(term, writer))
  }
  assert.deepEqual(await restored(), [['one', 'two', 'three'], DEFERRED + 2])
})

test('the whole checkpoint is written again once as many messages have changed as it lists', async () => {
  const { first, nodes, reader, added, restored } = await withChanges()
  first.broker.publishMany('t', Array<string>(DEFERRED + 100).fill('m'))
  await pass(nodes, 500)
  reader.finishAll()
  await pass(nodes, 3_000)
  assert.equal(added(ENTRY.channel).length, 1)
  // These changes follow the new checkpoint.
  reader.finish(reader.deliveries[2]!)
  await pass(nodes, 2_000)
  assert.equal(added(ENTRY.channel).length, 1)
  assert.deepEqual(await restored(), [[], DEFERRED + 2])
})

test('after a loss of quorum, publishes resume although a channel changes whenever it is encoded', async () => {
  const { replicaStreams, first, reader, restored } = await withChanges()
  replicaStreams.isAway = true
  await pass([first], 20_000)
  reader.finish(reader.deliveries[2]!)
  await pass([first], 2_000)
  // Encoding millions of messages takes longer than the time between two saves.
  const { saver } = first.broker.topic('t').own
  const channel = first.broker.channel('t', 'c')
  const { replica } = channel.own.saves
  const writeWhole = replica.writeWhole.bind(replica)
  let encoded = 0
  replica.writeWhole = function* (source, format, store) {
    if (++encoded < 10) doAll(saver.saveChannelInSteps(channel.own))
    return yield* writeWhole(source, format, store)
  }
  replicaStreams.isAway = false
  await pass([first], 5_000)
  assert.equal(encoded, 1)
  first.broker.publish('t', 'four')
  await pass([first], 2_000)
  assert.deepEqual(await restored(), [['four'], DEFERRED + 2])
})

test('a cancel that is confirmed while a whole checkpoint is encoded survives a failover', async () => {
  const { first, nodes, restored } = await withChanges()
  const topic = first.broker.topic('t')
  for (let i = 0; i < 2 * DEFERRED; i++) first.broker.publish('t', 'later', 3_600_000)
  await pass(nodes, 5_000)
  const encoding = encodeForReplica(first.broker.channel('t', 'c').own)
  assert.equal(encoding.next().done, false)
  const cancel = { isConfirmed: false }
  void cancelMessage(topic, topic.own.intake.idOf(10))
    .then(() => topic.own.replica!.written())
    .then(() => (cancel.isConfirmed = true))
  await pass(nodes, 2_000)
  topic.own.replica!.takeChannel('c', doAll(encoding)!, false)
  await pass(nodes, 250)
  for (let i = 0; i < 8 && !cancel.isConfirmed; i++) await pass(nodes, 250)
  assert.equal(cancel.isConfirmed, true)
  assert.deepEqual(await restored(), [['three'], 3 * DEFERRED + 1])
})

test('a cancel ahead of the cursor is restored from the stream after a power cut', async () => {
  const { first } = await twoNodes()
  await pass([first], 5_000)
  first.files.writeBack(() => true)
  const topic = first.broker.topic('t')
  void cancelMessage(topic, topic.own.intake.idOf(2))
  await pass([first], 2_000)
  const next = first.afterPowerCut()
  await pass([next], 10_000)
  const reader = next.broker.subscribe('t', 'c')
  await pass([next], 1_000)
  assert.deepEqual(bodies(reader), ['one', 'three'])
})
