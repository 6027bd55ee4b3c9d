// Together, these bodies are four times what the connections may hold. Each waits for its turn, and none is cut off.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { batch, Client } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { call } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const SENDERS = 40
const MESSAGES = Array.from({ length: 100 }, () => 'x'.repeat(20_000))
const JSON_BODY = Buffer.from(JSON.stringify({ messages: MESSAGES.map((body) => ({ body })) }))
const BATCH = batch(MESSAGES)

const overHttp = (isChunked: boolean) => async (nsqd: Nsqd) =>
  (await call(nsqd.httpAddress, 'POST', '/pub/batch?topic=t', JSON_BODY, isChunked)).status === 200

async function overTcp(nsqd: Nsqd): Promise<boolean> {
  const client = await Client.open(nsqd.tcpAddress)
  try {
    return (await client.request('MPUB t', BATCH)) === 'OK'
  } finally {
    client.close()
  }
}

for (const [name, send] of Object.entries({
  'on the fast path': overHttp(false),
  "through Node's parser": overHttp(true),
  'over TCP': overTcp,
})) {
  test(`large publishes wait for memory ${name}`, async (t) => {
    const nsqd = await runNsqd(t, { connectionBytes: 20 * 1024 * 1024 })
    const results = await Promise.all(Array.from({ length: SENDERS }, () => send(nsqd)))
    assert.deepEqual(new Set(results), new Set([true]))
    const { topics } = JSON.parse((await call(nsqd.httpAddress, 'GET', '/stats?format=json')).body)
    assert.equal(topics[0].message_count, SENDERS * MESSAGES.length)
  })
}
