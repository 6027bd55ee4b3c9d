// Clients that nsqd turns away before they can publish or consume.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { clusterStatus } from '@tsq/admin'
import { makeCertificates } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { runNsqd } from '../support/nsqd.ts'
import { UpgradingClient } from '../support/upgrading-client.ts'

const { cert, key } = makeCertificates()
const tlsRequired = { tlsCert: cert, tlsKey: key, tlsRequired: 'tcp-https' } as const

async function statusAfter(nsqd: Nsqd, act: (client: UpgradingClient) => unknown): Promise<string> {
  const client = await UpgradingClient.open(nsqd.tcpAddress)
  await act(client)
  client.raw.resume()
  await client.ended()
  const { findings } = await clusterStatus({
    servers: { lookupds: [], nsqds: [nsqd.httpAddress] },
    isWholeCluster: false,
    nsqdSecret: '',
  })
  return findings.map(({ code, cause, next }) => `${code} ${cause}. ${next}`).join('\n')
}

test('a setting beyond a limit is named', async (t) => {
  assert.match(
    await statusAfter(await runNsqd(t), (client) =>
      client.command('IDENTIFY', '{"msg_timeout":3600000}'),
    ),
    /^CLIENTS_DENIED .* from 127\.0\.0\.1: .*msg timeout \(3600000\) is invalid\. Correct that client's/m,
  )
})

for (const [commands, error] of [
  ['SUB t a:b\n', 'E_BAD_CHANNEL for SUB'],
  ['SUB t c\nRDY 999999\n', 'E_INVALID for RDY'],
] as const) {
  test(`${error} is a finding`, async (t) => {
    const status = await statusAfter(await runNsqd(t), (client) => client.send(commands))
    assert.match(status, new RegExp(`^CLIENTS_DENIED .*: ${error}\\. Correct that client's`, 'm'))
  })
}

test('a subscription that nsqd cannot serve is no denial of access, and does not hide one', async (t) => {
  const nsqd = await runNsqd(t, { autoCreateTopics: false })
  await statusAfter(nsqd, (client) => client.send('SUB t a:b\n'))
  const status = await statusAfter(nsqd, (client) => client.send('SUB t c\n'))
  assert.match(
    status,
    /^CLIENTS_DENIED .* turned away 1 connection, .*: E_SUB_FAILED for SUB from 127\.0\.0\.1\. nsqd could not serve/m,
  )
  assert.match(status, /^CLIENTS_DENIED .* turned away 1 connection, .*: E_BAD_CHANNEL for SUB/m)
  assert.doesNotMatch(status, /denied access/)
})

test('consumers and producers without TLS are told to turn it on', async (t) => {
  const nsqd = await runNsqd(t, tlsRequired)
  await statusAfter(nsqd, (client) => client.send('SUB t c\n'))
  const status = await statusAfter(nsqd, (client) => client.command('PUB t', 'm'))
  assert.match(status, /^CLIENTS_DENIED .*: TLS_REQUIRED for SUB\. That node requires TLS/m)
  assert.match(status, /^PUBLISHES_REFUSED .*: TLS_REQUIRED\. That node requires TLS/m)
})

test('a failed TLS handshake is a finding', async (t) => {
  const status = await statusAfter(await runNsqd(t, tlsRequired), async (client) => {
    await client.identify({ tls_v1: true })
    client.raw.write('not a handshake\n')
  })
  assert.match(
    status,
    /^CLIENTS_DENIED .*: TLS handshake failed .*timed out.*trusts nsqd's certificate/m,
  )
})

test('a queue that is told to declare itself again is not blamed', async (t) => {
  const nsqd = await runNsqd(t)
  const response = await fetch(`http://${nsqd.httpAddress}/pub?topic=t&declared=true`, {
    method: 'POST',
    body: 'm',
  })
  assert.match(await response.text(), /IDS_NOT_TRACKED/)
  assert.deepEqual(nsqd.flow.refusals.topics, [])
})
