import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ProcessClock, Timeline } from '@tsq/testing/simulation'

import type { NodeReply } from '../../../src/jobs/node-call.ts'
import { answerAll } from '../../../src/jobs/shared-request.ts'

interface Call {
  readonly op: string
  readonly token?: string
  readonly timeout_ms?: number
  /** Without it, the call ends at once. */
  readonly takesMs?: number
  readonly body?: string
}

/** Resolves to the outcomes, and to the time until the response. */
async function answer(calls: readonly Call[]): Promise<[string[], number]> {
  const timeline = new Timeline()
  const clock = new ProcessClock(timeline)
  const startMs = clock.now()
  const all = answerAll(clock, calls, ({ takesMs, body }) => {
    const job = { id: 'a', message_id: 'a', state: 'waiting', body } as const
    const reply: NodeReply = { outcome: 'unchanged', scope: 'cluster', job }
    if (takesMs === undefined) return reply
    return new Promise((resolve) => void clock.after(takesMs, () => resolve(reply)))
  })
  return timeline.wait(
    Promise.resolve(all).then((replies): [string[], number] => [
      replies.map(({ outcome }) => outcome),
      Math.round(clock.now() - startMs),
    ]),
  )
}

const SLOW_CHANGE = { op: 'cancel', token: 't', takesMs: 5_000 }

test('a lone call is awaited, and calls that end together share a response', async () => {
  assert.deepEqual(await answer([SLOW_CHANGE]), [['unchanged'], 5_000])
  const later = { ...SLOW_CHANGE, takesMs: 5_050 }
  assert.deepEqual(await answer([SLOW_CHANGE, later]), [['unchanged', 'unchanged'], 5_050])
})

test('a slow call is told to come again, 100 ms after the first reply', async () => {
  assert.deepEqual(await answer([SLOW_CHANGE, { op: 'find' }]), [['again', 'unchanged'], 100])
  const quick = { op: 'find', takesMs: 20 }
  assert.deepEqual(await answer([SLOW_CHANGE, quick]), [['again', 'unchanged'], 120])
})

test('a change without a token is never told to come again', async () => {
  const calls = [{ op: 'cancel', takesMs: 5_000 }, { op: 'find' }]
  assert.deepEqual(await answer(calls), [['unchanged', 'unchanged'], 5_000])
})

test('each call has its own deadline', async () => {
  const hurried = { ...SLOW_CHANGE, timeout_ms: 300 }
  assert.deepEqual(await answer([hurried, SLOW_CHANGE]), [['unknown', 'again'], 400])
  const endless = { op: 'find', takesMs: 40_000, timeout_ms: 90_000 }
  assert.deepEqual(await answer([endless]), [['unknown'], 30_000])
})

test('a full response leaves out further reads, but no change', async () => {
  const large = { op: 'find', body: 'x'.repeat(9 * 1024 * 1024) }
  const [outcomes] = await answer([large, large, large, { op: 'cancel', token: 't' }])
  assert.deepEqual(outcomes, ['unchanged', 'unchanged', 'again', 'unchanged'])
})
