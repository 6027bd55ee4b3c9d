import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { ResponseBody } from '@tsq/admin/responses'
import type { ChannelName, TopicName } from '@tsq/protocol'

import type { Nsqd } from '../../src/index.ts'
import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const T = 't' as TopicName
const C = 'c' as ChannelName
const EVENTS = 'topic=t&channel=c&events=true'

async function declare(nsqd: Nsqd, body: object = {}): Promise<ResponseBody<'Declared'>> {
  const target = `/channel/declare?${EVENTS}`
  const response = await call(nsqd.httpAddress, 'PUT', target, JSON.stringify(body))
  assert.equal(response.status, 200, response.body)
  return JSON.parse(response.body) as ResponseBody<'Declared'>
}

function policyOf(nsqd: Nsqd): unknown[] {
  const { settings } = nsqd.broker.topic(T).settings.view(C)
  return ['max_attempts', 'retry', 'retry_jitter', 'max_run_time'].map((name) => settings[name])
}

test('a consumer of events gets a retry policy, and leaves the topic alone', async (t) => {
  const nsqd = await runNsqd(t)
  assert.deepEqual((await declare(nsqd)).warnings, [])
  assert.deepEqual(policyOf(nsqd), [5, '10s..1h', 0.25, '1d'])
  assert.deepEqual(nsqd.broker.topic(T).settings.view().own, {})
  assert.equal((await declare(nsqd)).changed, false)
})

test('other values hide those defaults without a warning', async (t) => {
  const nsqd = await runNsqd(t)
  nsqd.broker.topic(T).changeSettings({ max_attempts: 3 })
  assert.deepEqual((await declare(nsqd, { defaults: { retry: '1s..2s' } })).warnings, [])
  assert.deepEqual(policyOf(nsqd), [3, '1s..2s', 0.25, '1d'])
  const { warnings } = await declare(nsqd, { settings: { max_attempts: 4 } })
  assert.match(warnings.join(), /max_attempts=4 is not applied/)
})

test('a channel that starts at a position has the policy from its first message', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/pub?topic=t', 'm')
  await post(nsqd, `/channel/create?${EVENTS}&from=beginning&with=declaration`, '{}')
  assert.deepEqual(policyOf(nsqd), [5, '10s..1h', 0.25, '1d'])
})

test('events=true is refused where it would have no meaning', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  for (const [method, target] of [
    ['PUT', `/channel/declare?${EVENTS}&queue=true`],
    ['POST', `/channel/create?${EVENTS}`],
  ] as const) {
    const { status, body } = await call(nsqd.httpAddress, method, target, '{}')
    assert.deepEqual([status, body.includes('INVALID_ARG_EVENTS')], [400, true], body)
  }
  assert.equal(nsqd.broker.topic(T).channels.size, 0)
})
