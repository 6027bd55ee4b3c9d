// The limits of docs/reference/limits.md on the catalog and on what waits for other nodes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { RouteCalls } from '../../src/partitions/calls/route-calls.ts'
import { applyChange, beginChange, type Change } from '../../src/partitions/catalog/changes.ts'
import { emptyEntry, hasApplied, type TopicEntry } from '../../src/partitions/catalog/entry.ts'
import { shutDown } from '../../src/partitions/coordinator/shutdown.ts'
import { BatchBuffers } from '../../src/partitions/forwarding/batch-buffers.ts'
import { BatchQueue } from '../../src/partitions/forwarding/batch-queue.ts'
import { KIND } from '../../src/partitions/forwarding/batch.ts'
import { IdQueue } from '../../src/partitions/forwarding/id-queue.ts'

const MIB = 1024 * 1024
const TOPIC = 't' as TopicName

function change(entry: TopicEntry, one: Change): void {
  beginChange(entry, 0)
  applyChange(entry, one)
}

test('the catalog keeps the last 64 empties and seeks of a topic', () => {
  const entry = emptyEntry(TOPIC)
  const kept = () => [entry.operations.length, entry.operations[0]!.version]
  for (let i = 0; i < 64; i++) change(entry, { kind: 'empty' })
  assert.deepEqual(kept(), [64, 1])
  change(entry, { kind: 'empty' })
  assert.deepEqual(kept(), [64, 2])
})

test('the catalog keeps the last 256 deleted channels, and all that exist', () => {
  const entry = emptyEntry(TOPIC)
  const remove = (n: number) => change(entry, { kind: 'delete', channel: `c${n}` as ChannelName })
  const kept = () => [entry.channels.length, entry.channels[0]!.name, entry.channels[1]!.name]
  change(entry, { kind: 'create', channel: 'live' as ChannelName })
  for (let n = 1; n <= 256; n++) remove(n)
  assert.deepEqual(kept(), [257, 'live', 'c1'])
  remove(257)
  assert.deepEqual(kept(), [257, 'live', 'c2'])
})

test('the catalog remembers 128 request ids of a topic', () => {
  const entry = emptyEntry(TOPIC)
  for (let n = 1; n <= 128; n++) beginChange(entry, 0, `r${n}`)
  assert.equal(beginChange(entry, 0, 'r1'), false)
  beginChange(entry, 0, 'r129')
  assert.deepEqual([hasApplied(entry, 'r1'), hasApplied(entry, 'r2')], [false, true])
})

test('publishes are refused while more than 64 MiB wait for an id check, on any connection', () => {
  const shared = { running: new Set(), waitingBytes: 0 }
  const stalled = { whenSettledBelow: () => new Promise(() => {}) }
  const connect = () => new IdQueue(stalled as never, shared as never)
  // Each publish also counts with 256 bytes of its own.
  const message = Buffer.alloc(MIB - 256)
  const publish = { number: 1, target: message, kind: KIND.plain, message, delayMs: 0, shard: 0 }
  const add = (queue: IdQueue) => queue.add({ ...publish, intent: undefined })
  const first = connect()
  for (let i = 0; i < 64; i++) add(first)
  assert.equal(shared.waitingBytes, 64 * MIB)
  add(first)
  for (const queue of [first, connect()])
    assert.throws(() => add(queue), /waiting for a check of their ids/)
  assert.equal(shared.waitingBytes, 65 * MIB)
})

const addBehind = (bytes: number, topic: string) => {
  const context = { clock: new ManualClock(), buffers: new BatchBuffers(), quorumTimeoutMs: 1 }
  const queue = new BatchQueue(0, 1_000, context)
  const body = Buffer.alloc(600)
  queue.batchFor('busy', 600).writer.add(Buffer.alloc(0), KIND.plain, 1, 0, body, 0, 600)
  queue.bytes = bytes
  queue.batchFor(topic, 600)
}

test('32 MiB wait for a shard, and 8 MiB more for topics without a queue', () => {
  for (const [limit, topic] of [
    [32 * MIB, 'busy'],
    [40 * MIB, 'other'],
  ] as const) {
    addBehind(limit, topic)
    assert.throws(() => addBehind(limit + 1, topic), /too many bytes/)
  }
})

test("a shard's queue may be as old as --quorum-timeout", () => {
  const clock = new ManualClock()
  const context = { clock, buffers: new BatchBuffers(), quorumTimeoutMs: 10_000 }
  const queue = new BatchQueue(0, 1_000, context)
  const body = Buffer.alloc(600)
  const add = () =>
    queue.batchFor('busy', 600).writer.add(Buffer.alloc(0), KIND.plain, 1, 0, body, 0, 600)
  add()
  clock.advance(10_000)
  add()
  clock.advance(1)
  assert.throws(add, /too many bytes/)
})

type Handler = (shard: number, body: Buffer) => Promise<Buffer>

/** A node whose own requests stay unanswered until the test ends them. */
function routeCalls(answer: object = {}) {
  const clock = new ManualClock()
  const handlers = new Map<string, Handler>()
  const sent: ((error: Error) => void)[] = []
  const requests = {
    fragmentBytes: MIB,
    handle: (method: string, handler: Handler) => handlers.set(method, handler),
    send: () => new Promise((_, reject) => sent.push(reject)),
  }
  const calls = new RouteCalls({
    clock,
    peers: { find: () => undefined },
    requests: requests as never,
    answer: () => undefined,
    answerJobs: () => Promise.resolve(answer),
    answerWatches: () => undefined,
  })
  return {
    clock,
    sent,
    send: (node: string) => calls.send(node, { method: 'GET', url: '/stats', body: '' }, 1_000),
    serve: () => handlers.get('jobs')!(0, Buffer.from('{}')),
    /** Fetches the first piece of an answer again, which leaves the answer in place. */
    fetch: (first: Buffer) =>
      handlers.get('route_piece')!(0, Buffer.concat([first.subarray(0, 4), Buffer.alloc(4)])),
  }
}

test('256 requests are in flight from one node to another', async () => {
  const { send, sent } = routeCalls()
  const [first] = Array.from({ length: 256 }, () => send('a'))
  assert.deepEqual(await send('a'), {
    reason: 'too many requests wait for it',
    mayHaveArrived: false,
    isGone: false,
  })
  assert.equal(sent.length, 256)
  void send('b')
  sent[0]!(new Error('timeout'))
  await first
  void send('a')
  assert.equal(sent.length, 258)
})

test('256 MiB of answers wait to be fetched, for 30 s', async () => {
  const { clock, serve, fetch } = routeCalls(['x'.repeat(MIB - '[""]'.length)])
  const [oldest, second] = [await serve(), await serve()]
  for (let count = 2; count < 256; count++) await serve()
  await fetch(oldest)
  // The oldest has just been used, so the second is dropped.
  await serve()
  await assert.rejects(fetch(second), /too large to keep/)
  clock.advance(29_999)
  await fetch(oldest)
  clock.advance(1)
  await assert.rejects(fetch(oldest), /too large to keep/)
})

const never = () => new Promise(() => {})

test('a shutdown has 14 s to hand over its shards', async (t) => {
  const clock = new ManualClock()
  const end = t.mock.fn()
  const shards = { stop: never, lateHandoverEndMs: 0, graceEndMs: 0, led: new Map([[0, { end }]]) }
  const stalled = { flushed: never }
  let isDown = false
  void shutDown({ clock } as never, { shards, remote: stalled } as never, stalled as never).then(
    () => (isDown = true),
  )
  const stateAfter = async (ms: number) => {
    for (const step of [ms, 0, 0]) {
      clock.advance(step)
      await settled()
    }
    return [end.mock.callCount(), isDown]
  }
  assert.deepEqual(await stateAfter(13_999), [0, false])
  assert.deepEqual(await stateAfter(1), [1, true])
})
