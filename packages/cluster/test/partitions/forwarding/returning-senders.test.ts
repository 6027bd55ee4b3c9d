import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'

import { KIND, RESULT_BYTES } from '../../../src/partitions/forwarding/batch.ts'
import { BatchBuffers } from '../../../src/partitions/forwarding/batch-buffers.ts'
import { Forwarder, type ForwarderContext } from '../../../src/partitions/forwarding/forwarder.ts'
import { Habit } from '../../../src/partitions/forwarding/sender.ts'

const ROUND_TRIP_MS = 4
const BODY = Buffer.from('x')
const MESSAGE_BYTES = 14

/** A forwarder whose leader answers each batch after 4 ms. */
function setUp() {
  const clock = new ManualClock()
  const batches: { readonly atMs: number; readonly count: number }[] = []
  const send = (_: string, __: string, ___: number, { length }: Buffer) => {
    const count = length / MESSAGE_BYTES
    batches.push({ atMs: clock.now(), count })
    const response = Buffer.concat([Buffer.alloc(count * RESULT_BYTES), Buffer.from('[]')])
    return new Promise((resolve) => clock.after(ROUND_TRIP_MS, () => resolve(response)))
  }
  const forwarder = new Forwarder(0, {
    clock,
    buffers: new BatchBuffers(),
    peers: { leaderOf: () => ({ node: { id: 'leader' }, term: 1, isServing: true }) },
    requests: { fragmentBytes: 1_024, send },
    quorumTimeoutMs: 15_000,
  } as unknown as ForwarderContext)
  /** Publishes `count` messages at once, and again `pauseMs` after their responses until it is stopped. */
  const produce = (pauseMs: number, count = 1) => {
    let pending = 0
    const sender = {
      id: 1,
      habit: new Habit(),
      failedNumber: Infinity,
      isStopped: false,
      stored: () => void (--pending === 0 && clock.after(pauseMs, publish)),
      failed: () => assert.fail('nothing fails'),
      wake: () => {},
    }
    const publish = (): void => {
      for (; pending < count && !sender.isStopped; pending++)
        forwarder.add(sender, 0, Buffer.alloc(0), KIND.plain, 0, BODY, 0, 1)
    }
    clock.after(pauseMs, publish)
    return sender
  }
  const pass = async (ms: number): Promise<void> => {
    for (let i = 0; i < ms; i++) {
      clock.advance(1)
      await turn()
      clock.run()
      await turn()
    }
  }
  /** The time between the last two batches. */
  const gapMs = (): number => batches.at(-1)!.atMs - batches.at(-2)!.atMs
  return { batches, produce, pass, gapMs }
}

test('producers that await their responses come to share one batch, which leaves with the last of them', async () => {
  const { batches, produce, pass, gapMs } = setUp()
  for (const pauseMs of [1, 2, 3]) produce(pauseMs)
  await pass(150)
  assert.ok(batches[1]!.count < 3)
  assert.deepEqual(
    batches.slice(-3).map(({ count }) => count),
    [3, 3, 3],
  )
  assert.equal(gapMs(), ROUND_TRIP_MS + 3)
})

test('a producer that stops delays the others once', async () => {
  const { batches, produce, pass } = setUp()
  const [, second] = [produce(1), produce(2)]
  await pass(150)
  second.isStopped = true
  await pass(40)
  const times = batches.filter(({ atMs }) => atMs > 140).map(({ atMs }) => atMs)
  const gaps = times.slice(1).map((atMs, i) => atMs - times[i]!)
  assert.deepEqual(
    gaps.filter((ms) => ms > ROUND_TRIP_MS + 2),
    [ROUND_TRIP_MS + 6],
  )
})

for (const [kind, pauseMs, count] of [
  ['pauses for longer than a round trip and a half', 8, 1],
  ['pipelines', 3, 2],
] as const) {
  test(`nobody waits for a producer that ${kind}`, async () => {
    const { batches, produce, pass } = setUp()
    produce(1)
    produce(pauseMs, count)
    await pass(300)
    const gaps = batches.slice(1).map(({ atMs }, i) => atMs - batches[i]!.atMs)
    assert.ok(Math.max(...gaps) <= ROUND_TRIP_MS + 1, String(gaps))
  })
}
