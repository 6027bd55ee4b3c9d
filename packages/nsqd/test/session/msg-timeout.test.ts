import assert from 'node:assert/strict'
import { test } from 'node:test'

import { resolveOptions } from '@tsq/daemon'
import { Client } from '@tsq/testing'

import { nsqdOptions, nsqdRules } from '../../src/options/options.ts'
import { runNsqd } from '../support/nsqd.ts'

test('a client that asks for no timeout gets --msg-timeout, even above --max-msg-timeout', async (t) => {
  const argv = ['--max-msg-timeout=200ms']
  const given = resolveOptions(nsqdOptions, { program: 'nsqd', argv, rules: nsqdRules })
  if (given.kind !== 'options') assert.fail(JSON.stringify(given))
  const { msgTimeoutMs, maxMsgTimeoutMs } = given.values
  assert.ok(msgTimeoutMs > maxMsgTimeoutMs!)

  const { tcpAddress } = await runNsqd(t, { msgTimeoutMs, maxMsgTimeoutMs })
  const client = await Client.open(tcpAddress)
  client.command('IDENTIFY', '{"feature_negotiation":true}')
  const { msg_timeout, max_msg_timeout } = JSON.parse((await client.next()).text) as {
    msg_timeout: number
    max_msg_timeout: number
  }
  assert.deepEqual([msg_timeout, max_msg_timeout], [60_000, 200])
  client.close()
})
