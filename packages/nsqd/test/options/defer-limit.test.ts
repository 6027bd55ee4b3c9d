import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Client, sized } from '@tsq/testing'

import type { NsqdOptions } from '../../src/options/options.ts'
import { call, get } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

const LIMITS: readonly (readonly [Partial<NsqdOptions>, number])[] = [
  [{ maxReqTimeoutMs: 5_000 }, 5_000],
  [{ maxReqTimeoutMs: 5_000, maxDeferTimeoutMs: 9_000 }, 9_000],
  [{ maxDeferTimeoutMs: 0 }, 0],
]

for (const [options, limitMs] of LIMITS) {
  test(`with ${JSON.stringify(options)}, publishes may be delayed by ${limitMs} ms`, async (t) => {
    const nsqd = await runNsqd(t, options)
    const pub = (defer: number | string) =>
      call(nsqd.httpAddress, 'POST', `/pub?topic=t&defer=${defer}`, 'x')
    assert.equal((await pub(limitMs)).status, 200)
    for (const defer of [limitMs + 1, '99999999999999999999']) {
      const { status, body } = await pub(defer)
      assert.equal(status, 400)
      assert.match(body, /^\{"message":"INVALID_DEFER","detail":".*--max-defer-timeout/)
    }
    assert.equal(await get(nsqd, '/config/max_defer_timeout'), String(limitMs * 1e6))

    const client = await Client.open(nsqd.tcpAddress)
    t.after(() => client.close())
    for (const delayMs of [limitMs, limitMs + 1]) {
      client.send(Buffer.concat([Buffer.from(`DPUB t ${delayMs}\n`), sized('x')]))
    }
    assert.equal((await client.next()).text, 'OK')
    assert.match((await client.next()).text, new RegExp(`out of range 0-${limitMs}$`))
  })
}
