// FIN_EXT, PROGRESS and the frames of `lease_reports`.

import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { type JobAnswer, MAX_PROGRESS_BYTES, RESPONSE_LEASE } from '@tsq/protocol'
import { Client } from '@tsq/testing'

import { call, post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const HOLDER = { feature_negotiation: true, lease_holder: '0123456789abcdef', lease_connection: 1 }

async function withLease(t: TestContext) {
  const nsqd = await runNsqd(t)
  await post(nsqd, '/topic/create?topic=jobs')
  await post(nsqd, '/channel/create?topic=jobs&channel=workers')
  await call(nsqd.httpAddress, 'PUT', '/topic/settings?topic=jobs', '{"keep_results":"yes"}')
  const client = await Client.open(nsqd.tcpAddress)
  t.after(() => client.close())
  await client.request('IDENTIFY', JSON.stringify({ ...HOLDER, lease_reports: true }))
  await client.publish('jobs', 'one')
  await client.subscribe('jobs', 'workers', 1)
  assert.equal((await client.next()).text, 'KEEPS_RESULTS yes')
  const token = (await client.next()).text.slice(RESPONSE_LEASE.length)
  const { id } = await client.next()
  const ask = async (fields: object): Promise<JobAnswer> => {
    const one = { topic: 'jobs', channel: 'workers', message_id: id, max_bytes: 9, ...fields }
    const body = JSON.stringify({ calls: [one] })
    const response = await fetch(`http://${nsqd.httpAddress}/calls`, { method: 'POST', body })
    return ((await response.json()) as { replies: JobAnswer[] }).replies[0]!
  }
  const find = async () => {
    await client.request('RENEW', '')
    return (await ask({ op: 'find' })).job!
  }
  return { client, lease: id + token, ask, find }
}

const FINISHES = [
  ['', '{"a":1}', '{"a":1}', undefined],
  ['', '', '', undefined],
  ['', '{"a":', undefined, 'the result is not valid JSON'],
  [' failed', 'it is a socket', undefined, 'it is a socket'],
] as const

for (const [word, text, json, error] of FINISHES) {
  test(`FIN_EXT${word} with ${JSON.stringify(text)} finishes its job`, async (t) => {
    const { client, lease, find } = await withLease(t)
    client.command(`FIN_EXT ${lease}${word}`, text)
    const job = await find()
    assert.deepEqual(
      [job.state, job.body, job.result_json, job.result_error],
      ['finished', 'one', json, error],
    )
  })
}

test('only the current lease changes the progress, and an invalid one closes the connection', async (t) => {
  const { client, lease, find } = await withLease(t)
  const largest = JSON.stringify('x'.repeat(MAX_PROGRESS_BYTES - 2))
  client.command(`PROGRESS ${lease}`, largest)
  client.command(`PROGRESS ${lease.slice(0, -1)}${lease.endsWith('0') ? '1' : '0'}`, '"stale"')
  assert.equal((await find()).progress_json, largest)
  assert.match(
    await client.request(`PROGRESS ${lease}`, '{'),
    /^E_BAD_BODY PROGRESS .*not valid JSON/,
  )
  await client.ended()
})

test('a renewal names a cancelled job, which a requeue then ends', async (t) => {
  const { client, lease, ask, find } = await withLease(t)
  assert.equal((await ask({ op: 'cancel', running: true })).result, 'stopping')
  assert.equal(await client.request('RENEW', lease), `STOP ${lease}`)
  assert.match(await client.response(), /^RENEWED/)
  client.command(`REQ ${lease} 0`)
  assert.deepEqual([(await find()).state, client.messages], ['cancelled', []])
})

test('a progress that is not UTF-8 is refused', async (t) => {
  const { client, lease } = await withLease(t)
  client.command(`PROGRESS ${lease}`, Buffer.from('"München"', 'latin1'))
  assert.match((await client.next()).text, /^E_BAD_BODY PROGRESS the progress is not UTF-8 text/)
})
