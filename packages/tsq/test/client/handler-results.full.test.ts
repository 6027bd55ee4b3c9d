// A handler whose result shows failed or unfinished work has not succeeded, however it is run.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'

import { until } from '@tsq/testing'
import { z } from 'zod'

import type { ConsumerOptions } from '../../src/index.ts'
import { setUp } from '../queue/set-up.ts'
import { openFixture } from './fixture.ts'

const later = (isGood: boolean): Promise<void> => turn().then(() => assert.ok(isGood, 'down'))
const FAILING: Readonly<Record<string, () => unknown>> = {
  'an Error': () => new Error('down'),
  'an Error, later': async () => new Error('down'),
  promises: () => [undefined, later(true), later(false)],
  'nested promises, later': async () => [[later(true)], [later(false)]],
  'a function': () => () => {},
}
const WAYS: readonly [string, Partial<ConsumerOptions>, 'run' | 'runBatch'][] = [
  ['run', {}, 'run'],
  ['run with an asynchronous schema', { schema: z.unknown().refine(async () => true) }, 'run'],
  ['runBatch', {}, 'runBatch'],
]

for (const [way, options, method] of WAYS) {
  test(`with ${way}, a result that shows a failure requeues the message`, async () => {
    await using fixture = await openFixture()
    for (const [i, [kind, handler]] of Object.entries(FAILING).entries()) {
      const topic = `t${i}`
      await fixture.producer.publish(topic, '1')
      const consumer = fixture.consumer({ ...options, topic, maxInFlight: 1 })
      const errors: string[] = []
      consumer.on('handlerError', ({ message }) => errors.push(message))
      consumer[method](handler)
      await until(kind, () => consumer.stats.messagesRequeued === 1)
      assert.match(errors.join(), /^down$|returned a function/, kind)
      assert.equal(consumer.stats.messagesFinished, 0, kind)
    }
  })
}

test('a job ends only when all the promises that its handler has returned have', async (t) => {
  const queue = (await setUp(t)).open<boolean>({ attempts: 1 })
  const events: string[] = []
  queue.on('failed', () => events.push('failed')).on('completed', () => events.push('completed'))
  queue.work(({ data }) => [
    later(data),
    later(true)
      .then(() => later(true))
      .then(() => events.push('slowest')),
  ])
  await queue.addBulk([{ data: false }, { data: true }])
  await until('both jobs have ended', () => events.length === 4)
  assert.deepEqual(events, ['slowest', 'failed', 'slowest', 'completed'])
})
