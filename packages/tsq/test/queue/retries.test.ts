// Which of nsqd's responses make a queue repeat a request.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import { openBroker, Queue } from '../../src/index.ts'

/** A queue with the job `x`, whose first `count` requests to `path` are answered with `response`. */
async function queueWith(
  t: TestContext,
  path: string,
  response: { status: number; json: object },
  count = Infinity,
): Promise<{ queue: Queue; answered: () => number }> {
  const broker = await openBroker({ inMemory: true })
  const queue = new Queue('mail', { connection: broker })
  t.after(async () => {
    await queue.close()
    await broker.close()
  })
  await queue.add(1, { id: 'x' })
  const request = broker.request.bind(broker)
  let answered = 0
  broker.request = async (method, target, body) => {
    if (!target.startsWith(`${path}?`) || answered >= count) return request(method, target, body)
    answered += 1
    return { status: response.status, text: JSON.stringify(response.json) }
  }
  return { queue, answered: () => answered }
}

test('a final code fails the call at once, whatever its explanation mentions', async (t) => {
  for (const message of ['BODY_TOO_BIG', 'INVALID_ARG_NEW_PARAMETER', 'TOPIC_FULL']) {
    const json = { message, detail: 'not IDS_NOT_TRACKED' }
    const { queue, answered } = await queueWith(t, '/message/replace', { status: 400, json })
    await assert.rejects(queue.add(2, { id: 'x', replace: true }), new RegExp(message))
    assert.equal(answered(), 1, message)
  }
})

test('a temporary code, or an unknown one, is retried', async (t) => {
  for (const message of ['NOT_SAVED', 'OF_A_NEWER_NSQD']) {
    const response = { status: 503, json: { message } }
    const { queue } = await queueWith(t, '/message/cancel', response, 1)
    assert.equal(await queue.cancel('x'), 'cancelled')
  }
})

test('the cancellation of a job that is still waiting is repeated, until the timeout', async (t) => {
  const late = { status: 200, json: { cancelled: [], late: ['workers'] } }
  const once = await queueWith(t, '/message/cancel', late, 1)
  assert.equal(await once.queue.cancel('x'), 'cancelled')
  const always = await queueWith(t, '/message/cancel', late)
  // Each reading of the clock uses up the timeout, so the test need not wait for it.
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => (nowMs += 30_000))
  await assert.rejects(always.queue.cancel('x'), {
    code: 'ERR_QUEUE_TIMEOUT',
    message: /^job x is waiting, but nsqd did not cancel it/,
  })
})

test('a job that is gone after an attempt with an unknown outcome is not reported as not_found', async (t) => {
  const response = { status: 503, json: { message: 'NOT_SAVED' } }
  const { queue } = await queueWith(t, '/message/cancel', response, 1)
  await assert.rejects(queue.cancel('gone'), {
    code: 'INCOMPLETE',
    message: /unknown whether this call has cancelled it.*NOT_SAVED/,
  })
  assert.equal(await queue.cancel('gone'), 'not_found')
})
