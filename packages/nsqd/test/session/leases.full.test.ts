import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { LEASE_BYTES, MAX_RENEWED_LEASES, RESPONSE_LEASE } from '@tsq/protocol'
import { Client, until } from '@tsq/testing'

import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { runNsqd } from '../support/nsqd.ts'

const HOLDER = { feature_negotiation: true, lease_holder: '0123456789abcdef', lease_connection: 1 }
const UNKNOWN = 'f'.repeat(LEASE_BYTES)

/** Returns a connection that has sent IDENTIFY, and the response. */
async function open(t: TestContext, address: string, fields: object): Promise<[Client, string]> {
  const client = await Client.open(address)
  t.after(() => client.close())
  return [client, await client.request('IDENTIFY', JSON.stringify(fields))]
}

test('a holder gets its token before its message, and is told of a lease that is over', async (t) => {
  const nsqd = await runNsqd(t)
  const [client, granted] = await open(t, nsqd.tcpAddress, HOLDER)
  assert.match(granted, /"leases":true,"lease_grace":10000}$/)
  await client.publish('jobs', 'one')
  await client.subscribe('jobs', 'workers', 1)
  const token = (await client.next()).text.slice(RESPONSE_LEASE.length)
  const lease = (await client.next()).id + token
  assert.equal(await client.request('RENEW', lease), 'RENEWED 900000')
  const stats = await fetch(`http://${nsqd.httpAddress}/stats?format=json`)
  assert.match(await stats.text(), /"leased_count":1,/)

  client.command(`FIN ${lease}`)
  assert.equal(await client.request('RENEW', ''), 'RENEWED 900000')
  assert.equal(await client.request(`REQ ${lease} 0`), `E_LEASE_LOST ${lease}`)
  assert.equal(await client.request(`FIN ${UNKNOWN}`), `E_LEASE_LOST ${UNKNOWN}`)
  const closed = nsqd.close()
  assert.equal(await client.response(), 'STOPPING')
  client.close()
  await closed
})

const DAMAGES: Readonly<Record<string, (lease: string) => string>> = {
  'another prefix': (lease) => `f${lease.slice(1)}`,
  'another middle': (lease) => `${lease.slice(0, 11)}f${lease.slice(12)}`,
  'a tail that is no number': (lease) => `${lease.slice(0, 15)}G${lease.slice(16)}`,
  'the tail of an unsent message': (lease) => `${lease.slice(0, 12)}ffff${lease.slice(16)}`,
  'another token': (lease) => lease.slice(0, -1) + (lease.endsWith('0') ? '1' : '0'),
}

const RUNS = Object.entries(DAMAGES).flatMap((damage) =>
  ['ascending', 'descending'].map((order) => [order, ...damage] as const),
)

for (const [order, damage, change] of RUNS) {
  test(`among many ${order} FINs in one write, only a repeated one and one with ${damage} are refused`, async (t) => {
    const nsqd = await runNsqd(t)
    const [client] = await open(t, nsqd.tcpAddress, HOLDER)
    for (let i = 0; i < 30; i++) await client.publish('jobs', 'job')
    await client.subscribe('jobs', 'workers', 30)
    const token = (await client.next()).text.slice(RESPONSE_LEASE.length)
    const leases = (await client.take(30)).map(({ id }) => id + token)
    if (order === 'descending') leases.reverse()
    const bad = change(leases[10]!)
    const sent = leases.with(10, bad).toSpliced(20, 0, leases[15]!)
    client.send(sent.map((lease) => `FIN ${lease}\n`).join(''))
    assert.equal(await client.response(), `E_LEASE_LOST ${bad}`)
    assert.equal(await client.response(), `E_LEASE_LOST ${leases[15]}`)
    assert.equal(await client.request('RENEW', leases[10]), 'RENEWED 900000')
    const stats = await (await fetch(`http://${nsqd.httpAddress}/stats?format=json`)).text()
    assert.match(stats, /"leased_count":1,/)
    assert.match(stats, /"finish_count":29,/)
  })
}

test('a wrong byte anywhere in a lease ends a run of FINs', async (t) => {
  const nsqd = await runNsqd(t)
  const [client] = await open(t, nsqd.tcpAddress, HOLDER)
  const run = 6
  const count = run * LEASE_BYTES
  for (let i = 0; i < count; i++) await client.publish('jobs', 'job')
  await client.subscribe('jobs', 'workers', count)
  const token = (await client.next()).text.slice(RESPONSE_LEASE.length)
  const leases = (await client.take(count)).map(({ id }) => id + token)
  for (let at = 0; at < LEASE_BYTES; at++) {
    const [kept = '', ...others] = leases.splice(0, run)
    const bad = `${kept.slice(0, at)}G${kept.slice(at + 1)}`
    client.send([...others, bad].map((lease) => `FIN ${lease}\n`).join(''))
    assert.equal(await client.request('RENEW', kept), `E_LEASE_LOST ${bad}`)
    assert.equal(await client.response(), 'RENEWED 900000')
  }
})

test('a holder whose lease has expired in silence gets nothing until it speaks', async (t) => {
  const nsqd = await runNsqd(t, { msgTimeoutMs: 50 })
  const [client] = await open(t, nsqd.tcpAddress, HOLDER)
  await client.publish('jobs', 'one')
  await client.subscribe('jobs', 'workers', 1)
  const [channel] = nsqd.broker.find('jobs')!.channels.values()
  await until('the lease to expire', () => channel!.stats().timeoutCount > 0)
  assert.deepEqual([channel!.stats().timeoutCount, channel!.stats().depth], [1, 1])
  client.command('NOP')
  assert.deepEqual(
    (await client.take(2)).map(({ attempts }) => attempts),
    [1, 2],
  )
})

test('only a user who may consume the channel can use a token', async (t) => {
  await using auth = await FakeAuthServer.start()
  auth.onQuery = (response, { url }) => {
    const channel = new URL(url, 'http://auth').searchParams.get('secret')
    const permissions = ['subscribe', 'publish']
    const authorizations = [{ topic: 'jobs', channels: [`^${channel}$`], permissions }]
    response.end(allowAll({ authorizations }))
  }
  const nsqd = await runNsqd(t, { authHttpAddresses: [auth.address] })
  let connections = 0
  const logIn = async (secret: string): Promise<Client> => {
    const [client] = await open(t, nsqd.tcpAddress, { ...HOLDER, lease_connection: ++connections })
    await client.request('AUTH', secret)
    return client
  }
  const worker = await logIn('workers')
  const other = await logIn('audit')
  await worker.subscribe('jobs', 'workers', 1)
  await other.subscribe('jobs', 'audit', 1)
  nsqd.broker.find('jobs')!.own.intake.publish(Buffer.from('one'), 0, 3, 0)
  const token = (await worker.next()).text.slice(RESPONSE_LEASE.length)
  const lease = (await worker.next()).id + token
  assert.match((await other.next()).text, /^LEASE /)
  assert.equal((await other.next()).id, lease.slice(0, 16))

  assert.equal(await other.request(`FIN ${lease}`), `E_LEASE_LOST ${lease}`)
  assert.match(await (await logIn('audit')).request('SUB jobs workers'), /^E_UNAUTHORIZED/)
  assert.match(await (await logIn('audit')).request(`FIN ${lease}`), /^E_INVALID/)
  const again = await logIn('workers')
  await again.subscribe('jobs', 'workers', 0)
  assert.equal(await again.request('RENEW', lease), 'RENEWED 900000')
})

test('a shutdown does not wait for a lease', async (t) => {
  const nsqd = await runNsqd(t, { topics: [{ match: 'jobs', finish_on_shutdown: true }] })
  const [client] = await open(t, nsqd.tcpAddress, HOLDER)
  await client.publish('jobs', 'one')
  await client.subscribe('jobs', 'workers', 1)
  await client.take(1)
  assert.equal(nsqd.closeGraceMs, 0)
})

test('invalid fields and commands of leases get an error that names the cause', async (t) => {
  const { tcpAddress } = await runNsqd(t)
  for (const [fields, error] of [
    [{ lease_holder: 'ABCDEF0123456789' }, /^E_BAD_BODY IDENTIFY lease holder is not 16 lower/],
    [{ lease_holder: 5 }, /^E_BAD_BODY/],
    [{ lease_connection: 0 }, /^E_BAD_BODY IDENTIFY lease connection \(0\) is invalid/],
    [{ lease_grace: 999 }, /^E_BAD_BODY IDENTIFY lease grace \(999\) is invalid/],
  ] as const) {
    assert.match((await open(t, tcpAddress, { ...HOLDER, ...fields }))[1], error)
  }
  const [early] = await open(t, tcpAddress, HOLDER)
  assert.equal(await early.request('RENEW', ''), 'E_INVALID cannot RENEW in current state')
  const tooLong = Buffer.alloc(4)
  tooLong.writeInt32BE((MAX_RENEWED_LEASES + 1) * LEASE_BYTES)
  for (const [fields, command, error] of [
    [{}, ['RENEW\n\0\0\0\0'], /^E_INVALID invalid command RENEW without lease_holder/],
    [{}, [`FIN ${UNKNOWN}\n`], /^E_INVALID invalid message ID/],
    [HOLDER, [`FIN ${UNKNOWN.slice(0, 16)}\n`], /^E_INVALID FIN needs a lease/],
    [HOLDER, [`TOUCH ${UNKNOWN}\n`], /^E_INVALID cannot TOUCH a lease, use RENEW/],
    [HOLDER, ['RENEW\n\0\0\0\x03abc'], /^E_BAD_BODY RENEW body size 3 is not a multiple of 28/],
    [HOLDER, ['RENEW\n', tooLong], /^E_BAD_BODY RENEW body too big/],
  ] as const) {
    const [client] = await open(t, tcpAddress, fields)
    await client.subscribe('jobs', 'workers', 0)
    client.send(...command)
    assert.match(await client.response(), error)
  }
})
