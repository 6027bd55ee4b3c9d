// The limits of docs/reference/limits.md on atomic batches, and on the times of HTTP consumers.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { batch, Client } from '@tsq/testing'

import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

test('up to 10,000 messages of a batch are published in one step', async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=t')
  const { mock } = t.mock.method(nsqd.broker.find('t')!.intake, 'publishMany')
  const client = await Client.open(nsqd.tcpAddress)
  t.after(() => client.close())
  for (const publish of [
    (count: number) => post(nsqd, '/mpub?topic=t', 'x\n'.repeat(count)),
    (count: number) => client.request('MPUB t', batch(Array(count).fill('x'))),
  ]) {
    mock.resetCalls()
    await publish(10_000)
    await publish(10_001)
    assert.deepEqual(
      mock.calls.map((one) => one.arguments[2]),
      [10_000, 10_000, 1],
    )
  }
})

test("an HTTP consumer's lease has at least 1 s, and its delay at most 10 years", async (t) => {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/pub?topic=t', 'x')
  const send = (target: string, body?: string) => call(nsqd.httpAddress, 'POST', target, body)
  const receive = (lease: string) => send(`/receive?topic=t&channel=c&lease=${lease}`)
  assert.match((await receive('999ms')).body, /INVALID_ARG_LEASE/)
  const tokens = JSON.stringify([JSON.parse((await receive('15m')).body).messages[0].token])
  assert.match((await send('/requeue?delay=3650d1ms', tokens)).body, /INVALID_ARG_DELAY/)
  assert.equal((await send('/requeue?delay=3650d', tokens)).status, 200)
  assert.equal((await send('/receive?topic=t&channel=c&wait=0&lease=1s')).status, 200)
})
