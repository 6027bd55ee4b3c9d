// Which of nsqd's replies make a queue repeat a call.

import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'

import type { CallsRequest, JobCall, JobReply } from '@tsq/protocol'

import { openBroker, Queue } from '../../src/index.ts'

/** A queue with the job `x`, whose first `count` calls with this operation get `reply`. */
async function queueWith(t: TestContext, op: JobCall['op'], reply: JobReply, count = Infinity) {
  const broker = await openBroker({ inMemory: true })
  const queue = new Queue('mail', { connection: broker })
  t.after(async () => {
    await queue.close()
    await broker.close()
  })
  await queue.add(1, { id: 'x' })
  const request = broker.request.bind(broker)
  const calls: JobCall[] = []
  broker.request = async (method, target, body) => {
    const call = target.startsWith('/calls') && (JSON.parse(body!) as CallsRequest).calls[0]!
    if (!call || call.op !== op || calls.push(call) > count) return request(method, target, body)
    return { status: 200, text: JSON.stringify({ replies: [reply] }) }
  }
  return { queue, calls }
}

function unknown(code: string): JobReply {
  return { outcome: 'unknown', scope: 'cluster', code, detail: 'why', may_have_changed: true }
}

test('a final code fails the call at once, whatever its explanation mentions', async (t) => {
  for (const code of ['MSG_TOO_BIG', 'INVALID_CALL', 'UNAUTHORIZED', 'TOPIC_FULL']) {
    const refusal = {
      outcome: 'refused',
      status: 400,
      code,
      detail: 'not IDS_NOT_TRACKED',
    } as const
    const { queue, calls } = await queueWith(t, 'replace', refusal)
    await assert.rejects(queue.add(2, { id: 'x', replace: true }), new RegExp(code))
    assert.equal(calls.length, 1, code)
  }
})

test('a call is repeated with the same token after a temporary code, or an unknown one', async (t) => {
  for (const code of ['NOT_SAVED', 'OF_A_NEWER_NSQD']) {
    const { queue, calls } = await queueWith(t, 'cancel', unknown(code), 1)
    assert.equal(await queue.cancel('x'), 'cancelled')
    assert.equal(await queue.cancel('x'), 'not_found')
    assert.deepEqual(calls[1], calls[0])
    assert.notDeepEqual(calls[2], calls[0])
  }
})

test('a call rejects if nsqd still cannot tell after the timeout', async (t) => {
  const { queue } = await queueWith(t, 'cancel', unknown('NOT_SAVED'))
  // Each reading of the clock uses up the timeout, so the test need not wait for it.
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => (nowMs += 30_000))
  await assert.rejects(queue.cancel('x'), { code: 'INCOMPLETE', message: /NOT_SAVED why/ })
})
