// Further limits of docs/reference/limits.md on durations, at the limit and beyond it.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

test('durations are accepted up to their limits', async (t) => {
  const nsqd = await runNsqd(t)
  const send = (method: string, target: string, body: object) =>
    call(nsqd.httpAddress, method, target, JSON.stringify(body))
  await post(nsqd, '/topic/create?topic=t')
  await send('PUT', '/topic/settings?topic=t', { max_delay: '2h' })
  const delay = (ms: number) => send('POST', `/pub?topic=t&defer=${ms}`, {})
  const pause = (ms: number) => send('PUT', `/topic/settings?topic=t&max_pause=${ms}ms`, {})
  const every = (ms: number) =>
    send('PUT', '/schedule?name=s&topic=t', { body: 'x', every: `${ms}ms` })
  for (const [name, request, at, beyond] of [
    ['max_delay', delay, 7_200_000, 7_200_001],
    ['max_pause', pause, 3_600_000, 3_600_001],
    ['every', every, 1_000, 999],
    ['every', every, 2_000, 1_500],
  ] as const) {
    const [accepted, refused] = [await request(at), await request(beyond)]
    assert.deepEqual([accepted.status, refused.status], [200, 400], accepted.body)
    assert.match(refused.body, new RegExp(name))
  }
})
