// The waits of docs/reference/limits.md with their default lengths, on a fake clock.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test, type TestContext } from 'node:test'
import { setImmediate as settled } from 'node:timers/promises'

import { resolveConsumerOptions } from '../src/consumer/consumer-options.ts'
import { Shutdown } from '../src/consumer/shutdown.ts'
import { Producer } from '../src/producer/producer.ts'
import { resolveProducerOptions } from '../src/producer/producer-options.ts'
import { SendQueue } from '../src/producer/send-queue.ts'
import { FakeNsqd } from './support/fake-nsqd.ts'

/** Returns a function that passes time in small steps, since a large step would count as a pause. */
function fakeTime(t: TestContext): (ms: number) => Promise<void> {
  let nowMs = 0
  t.mock.timers.enable({ apis: ['setInterval'] })
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.method(Date, 'now', () => nowMs)
  return async (ms) => {
    for (let left = ms; left > 0; left -= 50) {
      nowMs += Math.min(left, 50)
      t.mock.timers.tick(Math.min(left, 50))
      await settled()
    }
  }
}

void test('close() waits 30 s for a handler, and then 1 s for nsqd to confirm', async (t) => {
  const pass = fakeTime(t)
  const steps: string[] = []
  const subscriptions = {
    isDisconnected: false,
    drain() {},
    abortLeases() {},
    abandon: () => steps.push('abandoned'),
    destroy: () => steps.push('destroyed'),
  }
  const shutdown = new Shutdown({
    subscriptions,
    deliveries: { started: [], lost: new Set(), returnUnread() {}, checkSignals() {}, stop() {} },
    handlers: { running: 1, work: [[{}]], stop() {}, stopLimit() {} },
    timeoutMs: resolveConsumerOptions({}).closeTimeoutMs,
    onClosed: () => steps.push('closed'),
  } as never)
  void shutdown.run()
  const seen: string[] = []
  for (const ms of [29_999, 1, 999, 1]) {
    await pass(ms)
    seen.push(steps.join())
  }
  assert.deepEqual(seen, ['', 'abandoned', 'abandoned', 'abandoned,destroyed,closed'])
})

void test('a publish waits 30 s for a connection', async (t) => {
  const pass = fakeTime(t)
  const router = { name: 'producer', route() {}, refusalOf() {} }
  const queue = new SendQueue(resolveProducerOptions({}), {} as never, router as never)
  const codes: string[] = []
  queue.publish('t', 'x', undefined).catch(({ code }) => codes.push(code))
  await pass(29_999)
  assert.deepEqual(codes, [])
  await pass(1)
  assert.deepEqual(codes, ['ERR_QUEUE_TIMEOUT'])
})

void test('a publish waits 30 s for its response', async (t) => {
  const pass = fakeTime(t)
  const arrivals = new EventTarget()
  const arrived = once(arrivals, 'PUB')
  await using fake = await FakeNsqd.start({
    onCommand: ({ name }) => name === 'PUB' && arrivals.dispatchEvent(new Event(name)),
  })
  await using producer = new Producer({ nsqd: fake.address, closeTimeoutMs: 0 })
  const codes: unknown[] = []
  producer.on('disconnect', (_address, error) => codes.push(error?.code))
  const stop = new AbortController()
  producer.publish('t', 'x', { signal: stop.signal }).catch(() => {})
  await arrived
  // The connection is checked once a second, and the wait counts from the first check.
  await pass(30_999)
  const before = [...codes]
  await pass(1)
  stop.abort()
  assert.deepEqual([before, codes], [[], ['ERR_RESPONSE_TIMEOUT']])
})
