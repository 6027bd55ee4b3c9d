import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import {
  BatchReader,
  encodeTarget,
  KIND,
  RESULT_BYTES,
} from '../../../src/partitions/forwarding/batch.ts'
import { BatchBuffers } from '../../../src/partitions/forwarding/batch-buffers.ts'
import { Forwarder, type ForwarderContext } from '../../../src/partitions/forwarding/forwarder.ts'

const TARGET = encodeTarget({ topic: 't' as TopicName, generation: 1 })

/** What the former leader announces, and whether the publish fails once another node leads. */
const CASES = [
  ['is silent', undefined, true],
  ['is stalled', [{ shard: 0, isStalled: true }], true],
  ['has handed over', [], false],
  ['has yet to announce its handover', [{ shard: 0 }], false],
  ['is stalled in another shard', [{ shard: 1, isStalled: true }], false],
] as const

for (const [state, shards, fails] of CASES) {
  test(`a publish ${fails ? 'fails' : 'waits'} if its replaced leader ${state}`, async () => {
    const clock = new ManualClock()
    let leader = { node: { id: 'former' }, term: 1, isServing: true }
    const forwarder = new Forwarder(0, {
      clock,
      buffers: new BatchBuffers(),
      peers: { leaderOf: () => leader, all: shards ? [{ id: 'former', shards }] : [] },
      requests: { fragmentBytes: 1_024, send: () => new Promise(() => {}) },
      quorumTimeoutMs: 15_000,
    } as unknown as ForwarderContext)
    const failures: string[] = []
    const sender = {
      id: 1,
      failedNumber: Infinity,
      stored: () => assert.fail('nothing was stored'),
      failed: (_: number, { message }: Error) => void failures.push(message),
      wake: () => {},
    }
    forwarder.add(sender, 0, Buffer.from('t'), KIND.plain, 0, Buffer.from('x'), 0, 1)
    clock.run()
    await turn()
    leader = { node: { id: 'next' }, term: 2, isServing: true }
    forwarder.statusChanged()
    await turn()
    assert.deepEqual(failures, fails ? ['not confirmed by shard 0: its leader has changed'] : [])
  })
}

/** Forwards three batches of one message each. Returns their bodies as the requests hold them. */
async function forwardThree(isFirstConfirmed: boolean): Promise<Buffer[]> {
  const clock = new ManualClock()
  const bodies: Buffer[] = []
  const send = async (...parameters: unknown[]): Promise<Buffer> => {
    bodies.push(parameters[3] as Buffer)
    if (bodies.length === 1 && !isFirstConfirmed) throw new Error('timeout')
    return Buffer.concat([Buffer.alloc(RESULT_BYTES), Buffer.from('[]')])
  }
  const forwarder = new Forwarder(0, {
    clock,
    buffers: new BatchBuffers(),
    peers: { leaderOf: () => ({ node: { id: 'leader' }, term: 1, isServing: true }) },
    requests: { fragmentBytes: 65_536, send },
    quorumTimeoutMs: 15_000,
  } as unknown as ForwarderContext)
  const sender = { id: 1, failedNumber: Infinity, stored() {}, failed() {}, wake() {} }
  for (const text of ['a'.repeat(6_000), 'b'.repeat(5_000), 'c'.repeat(20_000)]) {
    forwarder.add(sender, 0, TARGET, KIND.plain, 0, Buffer.from(text), 0, text.length)
    clock.run()
    await turn()
    assert.deepEqual(messagesIn(bodies.at(-1)!), [text])
  }
  return bodies
}

function messagesIn(batch: Buffer): string[] {
  const messages: string[] = []
  for (const reader = new BatchReader(batch); reader.next();) {
    if (reader.kind === KIND.plain) messages.push(batch.toString('utf8', reader.start, reader.end))
  }
  return messages
}

test('the next batch reuses the buffer of a confirmed one, if it fits', async () => {
  const [first, second, third] = await forwardThree(true)
  // Separate buffers may be parts of one pool.
  const isReused = (one: Buffer) =>
    one.buffer === first!.buffer && one.byteOffset === first!.byteOffset
  assert.deepEqual([isReused(second!), isReused(third!)], [true, false])
})

test('a batch of unknown outcome keeps its bytes, which its request may still read', async () => {
  const [first] = await forwardThree(false)
  assert.deepEqual(messagesIn(first!), ['a'.repeat(6_000)])
})
