import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { until } from '@tsq/testing'

import { type ConsumerOptions, type Logger, type MessageHandler } from '../../src/index.ts'
import { openFixture } from './fixture.ts'

function loggerInto(warnings: string[]): Logger {
  return { debug() {}, info() {}, warn: (text) => void warnings.push(text), error() {} }
}

const hang = (): Promise<void> => new Promise(() => {})
const MISTAKES: [RegExp, Partial<ConsumerOptions>, MessageHandler][] = [
  [/raise maxInFlight/, { concurrency: 10 }, () => {}],
  [/set autoTouch|--max-msg-timeout/, {}, hang],
  [/--max-msg-timeout/, { autoTouch: true }, hang],
]
for (const [advice, options, handler] of MISTAKES) {
  test(`a consumer warns: ${advice.source}`, async () => {
    await using fixture = await openFixture({ msgTimeoutMs: 100, maxMsgTimeoutMs: 200 })
    const warnings: string[] = []
    await fixture.producer.publish('orders', 'x', { id: 'a' })
    fixture.consumer({ ...options, closeTimeoutMs: 0, logger: loggerInto(warnings) }).run(handler)
    await until('the warning', () => warnings.some((text) => advice.test(text)))
  })
}

test('a handler that reads headers which its consumer has not requested fails', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'x', { id: 'a' })
  const consumer = fixture.consumer()
  consumer.run((message) => message.publishId)
  const [error] = await once(consumer, 'handlerError')
  assert.match(String(error), /need the consumer option headers: true/)
})

test('with matching options there is no warning, and advance waits for real I/O', async () => {
  await using fixture = await openFixture()
  const [warnings, handled]: [string[], unknown[]] = [[], []]
  await fixture.producer.publish('orders', 'x', { id: 'a', delayMs: 60_000 })
  const options = { concurrency: 2, maxInFlight: 2, headers: true, autoTouch: true }
  fixture
    .consumer({ ...options, clockWaitMs: 60_000, logger: loggerInto(warnings) })
    .run(async (message) => handled.push(await sleep(30, message.publishId)))
  await fixture.broker.advance(86_400_000)
  assert.deepEqual([handled, warnings], [['a'], []])
})

test('advance stops waiting for a handler that is blocked', async () => {
  await using fixture = await openFixture()
  await fixture.producer.publish('orders', 'x')
  fixture.consumer({ autoTouch: true, clockWaitMs: 5, closeTimeoutMs: 0 }).run(hang)
  const [[warning]] = await Promise.all([once(process, 'warning'), fixture.broker.advance(0)])
  assert.match(String(warning), /stopped waiting for the handlers of orders\/billing/)
})
