// Runs every operation on large dead letters of random sizes, and measures what it does at once.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import type { ChannelName } from '@tsq/protocol'
import { Random, SEED } from '@tsq/testing'

import { DeadLetterQueue, type RunSteps } from '../../src/dead/dead-letter-queue.ts'
import { LogReader } from '../../src/log/reading/log-reader.ts'
import { peekChannel } from '../../src/peek/peek.ts'
import type { Steps } from '../../src/base/steps.ts'
import { type MemoryBroker, withSettings } from '../support/memory-broker.ts'

const MIB = 1024 * 1024
const TOTAL_BYTES = 14 * MIB
const MAX_MESSAGE_BYTES = MIB
/** A batch ends with the message that reaches its limit, and a return notices that at a pause. */
const MAX_AT_ONCE = 10 * MIB
const DEAD = 't.c.dead'
const C = 'c' as ChannelName

function publishLarge(broker: MemoryBroker): number {
  const random = new Random(SEED)
  let count = 0
  for (let bytes = 0; bytes < TOTAL_BYTES; count++) {
    const size = random.between(MAX_MESSAGE_BYTES / 8, MAX_MESSAGE_BYTES)
    broker.pub('x'.repeat(size))
    bytes += size
  }
  return count
}

/** Runs the broker callback by callback, and checks how much each one publishes to a topic. */
async function publishesInBatches<T>(
  broker: MemoryBroker,
  topic: string,
  start: () => Promise<T>,
): Promise<T> {
  const { intake } = broker.topic(topic)
  let before = intake.messageBytes
  const state = { isDone: false }
  const work = start().finally(() => (state.isDone = true))
  while (!state.isDone) {
    assert.ok(intake.messageBytes - before <= MAX_AT_ONCE, `${intake.messageBytes - before} bytes`)
    before = intake.messageBytes
    if (!broker.clock.step()) broker.clock.advance(100)
    await turn()
  }
  return work
}

test('every operation on large dead letters works in batches of a few megabytes', async (t) => {
  const broker = withSettings(
    { max_attempts: 1 },
    { tailBytesPerTopic: 2 * TOTAL_BYTES, tailBytes: 8 * TOTAL_BYTES },
  )
  const consumer = broker.consume()
  const count = publishLarge(broker)
  const kept = broker.channel(DEAD, 'kept')
  await publishesInBatches(broker, DEAD, async () => {
    for (const delivery of consumer.take()) consumer.requeue(delivery, 0)
    consumer.leave()
    while (kept.own.pendingCount < count) await turn()
  })

  const find = t.mock.method(LogReader.prototype, 'find')
  const run: RunSteps = <T>(steps: Steps<T>): Promise<T> => {
    for (;;) {
      find.mock.resetCalls()
      const step = steps.next()
      assert.ok(find.mock.callCount() < count / 2, `a step read ${find.mock.callCount()} messages`)
      if (step.done === true) return Promise.resolve(step.value)
    }
  }
  const queue = new DeadLetterQueue(broker.topic(DEAD), run)
  const limits = { limit: 100, maxBytes: 1 }
  const peeked = await run(peekChannel(kept.own.view(), 'waiting', limits, () => undefined))
  assert.equal(peeked.messages.length, count)
  assert.equal((await queue.list({ why: 'requeued' }, limits)).messages.length, count)

  const dropped = await publishesInBatches(broker, 't', () => queue.drop({}, count, 1))
  assert.deepEqual(dropped, { count: 1, left: count - 1 })
  const first = await publishesInBatches(broker, 't', () => queue.return(broker.t, C, {}, count, 1))
  assert.deepEqual(first, { count: 1, left: count - 2 })
  const rest = await publishesInBatches(broker, 't', () => queue.return(broker.t, C, {}, count))
  assert.deepEqual(rest, { count: count - 2, left: 0 })
  assert.deepEqual([broker.c.own.pendingCount, kept.own.pendingCount], [count - 1, 0])
})
