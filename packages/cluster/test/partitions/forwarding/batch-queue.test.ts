import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { BatchReader, encodeTarget, KIND } from '../../../src/partitions/forwarding/batch.ts'
import { type Batch, BatchQueue } from '../../../src/partitions/forwarding/batch-queue.ts'
import { BatchBuffers } from '../../../src/partitions/forwarding/batch-buffers.ts'
import type { Sender } from '../../../src/partitions/forwarding/sender.ts'

function setUp() {
  const clock = new ManualClock()
  const queue = new BatchQueue(0, 1_000, {
    clock,
    buffers: new BatchBuffers(),
    quorumTimeoutMs: 15_000,
  })
  let count = 0
  const add = (topic: string, bytes: number): void => {
    const batch = queue.batchFor(topic, bytes)
    batch.writer.add(Buffer.alloc(0), KIND.plain, 1, 0, Buffer.alloc(bytes), 0, bytes)
    batch.numbers.push(++count)
  }
  return { clock, queue, add }
}

test('topics take turns and share batches, and each keeps its order', () => {
  const { queue, add } = setUp()
  for (const bytes of [600, 600, 600, 10]) add('burst', bytes)
  for (const bytes of [10, 600, 10]) add('other', bytes)
  const sent = Array.from({ length: 5 }, () => queue.shift()?.numbers)
  assert.deepEqual(sent, [[1, 5], [2], [6, 7], [3, 4], undefined])
})

test('whichever topics are extracted, each message leaves once, in order and with its target', () => {
  const { queue } = setUp()
  const random = new Random(SEED)
  const topics = ['a', 'b', 'c'] as TopicName[]
  const targets = new Map(topics.map((topic) => [topic, encodeTarget({ topic, generation: 1 })]))
  const added = new Map(topics.map((topic) => [topic, 0]))
  const sent = new Map(added)
  const add = (name: TopicName): void => {
    const number = added.get(name)!
    const body = Buffer.from(String(number).padEnd(random.below(400)))
    const { writer, offsets, senders, numbers } = queue.batchFor(name, body.length)
    queue.bytes -= writer.length
    offsets.push(writer.add(targets.get(name)!, KIND.plain, 1, 0, body, 0, body.length))
    queue.bytes += writer.length
    senders.push({ name: String(name) } as Sender)
    numbers.push(number)
    added.set(name, number + 1)
  }
  const send = ({ writer: { bytes }, senders, numbers, offsets }: Batch): void => {
    for (const reader = new BatchReader(bytes); reader.next();) {
      if (reader.kind === KIND.target) continue
      const { topic } = reader.target()
      const number = Number(bytes.toString('latin1', reader.start, reader.end))
      assert.equal(number, sent.get(topic))
      assert.deepEqual(
        [senders.shift()!.name, numbers.shift(), bytes[offsets.shift()!]],
        [topic, number, KIND.plain],
      )
      sent.set(topic, number + 1)
    }
  }
  add(topics[0]!)
  for (let round = 0; queue.first !== undefined; round++) {
    const current = queue.shift()!
    for (let left = round < 100 ? 8 : 0; left > 0; left--) {
      add(random.pick(topics))
      const extracted = random.chance(0.3) && queue.extract(new Set([random.pick(topics)]), current)
      if (extracted) send(extracted)
    }
    send(current)
  }
  assert.deepEqual([sent, queue.bytes], [added, 0])
})

for (const limit of ['size', 'age']) {
  test(`at the limit on ${limit}, only the topic with the queue is refused`, () => {
    const { clock, queue, add } = setUp()
    add('burst', 600)
    if (limit === 'age') clock.advance(15_001)
    else queue.bytes = 33 * 1024 * 1024
    assert.throws(() => add('burst', 600), /too many bytes/)
    add('other', 600)
  })
}
