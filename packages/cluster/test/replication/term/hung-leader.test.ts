// What a NATS leader with a hung disk does to reads and conditional writes.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'
import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import { Catalog, TOPICS } from '../../../src/partitions/catalog/catalog.ts'
import { RecordBuffer, WRITER_BYTES } from '../../../src/replication/record/record.ts'
import { FencedAppender } from '../../../src/replication/stream/fenced-appender.ts'
import { readReplicaEnd } from '../../../src/replication/term/replica-end.ts'
import type { CatalogStore } from '../../../src/replication/transport.ts'
import { MemoryCatalog } from '../../support/simulated-nats.ts'
import { twoNodes } from '../nodes.ts'
import { MemoryStreams } from '../stream/memory-streams.ts'

const heartbeatOf = (term: number): Buffer =>
  new RecordBuffer(100).finish(term, Buffer.alloc(WRITER_BYTES))

test("a lagging replica's owner record is not taken for that of a later term", async () => {
  const { replicaStreams } = await twoNodes()
  const [streamName, { last }] = [...replicaStreams.byName][0]!
  assert.equal((await readReplicaEnd(replicaStreams, streamName))?.last, last)
  await replicaStreams.stream(streamName).append(heartbeatOf(2), last)
  assert.equal(await readReplicaEnd(replicaStreams, streamName), undefined)
})

test('a record that a former leader rejects, and the present one stores, is soon confirmed', async () => {
  const timeline = new Timeline()
  const streams = new MemoryStreams()
  await streams.create('1_a', 1, 'key')
  const real = streams.stream('1_a')
  const append = async (record: Uint8Array, last: number) => {
    timeline.after(5, () => void real.append(record, last))
    return undefined
  }
  const appender = new FencedAppender({ ...real, append }, new ProcessClock(timeline), 0)
  await timeline.wait(appender.write(heartbeatOf(1)), 100)
  assert.equal(streams.byName.get('1_a')!.last, 1)
})

const never = (): Promise<never> => new Promise(() => undefined)
const noResponders = (): Promise<never> => Promise.reject(new Error('no responders'))
const nothing = async (): Promise<undefined> => undefined

for (const [situation, append, firstFrom, isAsked] of [
  ['answers neither a write nor a read', never, never, true],
  ['rejects the copies of a record that it is storing, and answers no read', nothing, never, true],
  ['has lost a write, and answers reads', never, nothing, false],
  ['is being elected', noResponders, never, false],
] as const) {
  test(`a NATS leader that ${situation} is ${isAsked ? 'repeatedly' : 'not'} asked to hand over`, async () => {
    const timeline = new Timeline()
    let requests = 0
    const stream = { append, firstFrom, reconnect() {}, replaceLeader: () => void requests++ }
    void new FencedAppender(stream, new ProcessClock(timeline), 0).write(heartbeatOf(1))
    await timeline.pass(1_900)
    assert.equal(requests, 0)
    await timeline.pass(4_000)
    assert.equal(requests, isAsked ? 2 : 0)
  })
}

test('a change of the catalog that is likewise both rejected and stored is made once', async () => {
  const memory = new MemoryCatalog()
  const store: CatalogStore = {
    firstFrom: async (revision) => memory.firstFrom(revision),
    put: async (...args) => void memory.put(...args),
  }
  const catalog = new Catalog(store, new ProcessClock(new Timeline()), SILENT_LOGGER, TOPICS)
  await catalog.update('orders' as TopicName, (entry) => ++entry.version > 0)
  assert.deepEqual([memory.last, catalog.get('orders')?.version], [1, 1])
})

test('two nodes that make the same change at once both take it for their own, and store it once', async () => {
  const memory = new MemoryCatalog()
  const store: CatalogStore = {
    firstFrom: async (revision) => memory.firstFrom(revision),
    put: async (...args) => memory.put(...args),
  }
  const create = async (): Promise<boolean> => {
    const catalog = new Catalog(store, new ProcessClock(new Timeline()), SILENT_LOGGER, TOPICS)
    let isNew = false
    await catalog.update('orders' as TopicName, (entry) => (isNew = entry.version++ === 0))
    return isNew
  }
  assert.deepEqual(await Promise.all([create(), create()]), [true, true])
  assert.equal(memory.last, 1)
})
