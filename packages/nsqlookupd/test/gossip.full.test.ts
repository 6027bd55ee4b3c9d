import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { gossipFor } from '@tsq/gossip'
import { silentLogger } from '@tsq/daemon'
import { until } from '@tsq/testing'

import type { Nsqlookupd } from '../src/nsqlookupd.ts'
import { callApi, read, startLookupd } from './support/lookupd.ts'
import { IDENTITY, Peer } from './support/peer.ts'

interface Lookup {
  readonly channels: string[]
  readonly producers: { readonly broadcast_address: string; readonly remote_address: string }[]
}

async function startPair(t: TestContext): Promise<[Nsqlookupd, Nsqlookupd]> {
  const one = await startLookupd({ gossipAddress: '127.0.0.1:0' })
  t.after(() => one.close())
  const other = await startLookupd({
    gossipAddress: '127.0.0.1:0',
    gossipJoin: [one.gossip!.address],
  })
  t.after(() => other.close())
  await until('they know each other', () => one.gossip!.directory.nodes.size === 2)
  return [one, other]
}

async function register(peer: Peer, ...names: readonly string[]): Promise<void> {
  for (const name of names) {
    peer.send(`REGISTER ${name}\n`)
    assert.equal(await peer.response(), 'OK')
  }
}

void test('nsqlookupds that gossip remember the same names, until one deletes them', async (t) => {
  const [one, other] = await startPair(t)
  using peer = await Peer.identified(one.tcpAddress)
  await register(peer, 'orders billing')
  await callApi(other, '/channel/create?topic=mail&channel=out', 'POST')
  for (const lookupd of [one, other]) {
    const topics = async (): Promise<string> => (await callApi(lookupd, '/topics')).body
    await until('both topics', async () => (await topics()) === '{"topics":["mail","orders"]}')
  }
  // The node is registered here only.
  assert.equal((await read<Lookup>(one, '/lookup?topic=orders')).producers.length, 1)
  const elsewhere = await read<Lookup>(other, '/lookup?topic=orders')
  assert.deepEqual(elsewhere, { channels: ['billing'], producers: [] })
  await callApi(one, '/topic/delete?topic=mail', 'POST')
  const isForgotten = async (): Promise<boolean> => {
    return (await callApi(other, '/lookup?topic=mail')).status === 404
  }
  await until('the other forgets it too', isForgotten)
  assert.equal((await callApi(other, '/channel/delete?topic=mail&channel=out', 'POST')).status, 404)
  assert.equal((await callApi(other, '/topic/create?topic=mail', 'POST')).status, 200)
  assert.equal((await callApi(other, '/lookup?topic=mail')).status, 200)
  assert.match((await callApi(one, '/metrics')).body, /^nsqlookupd_gossip_members 2$/m)
})

void test('an nsqd that gossips is listed beside registered ones, and once if it is both', async (t) => {
  const [lookupd] = await startPair(t)
  const options = { gossipJoin: [lookupd.gossip!.address], gossipKeyFile: '', gossipLabel: '' }
  const nsqd = await gossipFor({ gossipAddress: '127.0.0.1:0', ...options }, silentLogger())
  t.after(() => nsqd!.close())
  const about = {
    startedAt: Date.now(),
    broadcastAddress: 'n1.test',
    hostname: 'n1',
    tcpPort: 24_150,
    httpPort: 24_151,
    version: '1.3.0',
    topologyZone: '',
    topologyRegion: '',
  }
  await nsqd!.start(about, () => new Map([['orders', new Set(['billing'])]]))
  using same = await Peer.identified(lookupd.tcpAddress)
  await register(same, 'orders archive')
  using other = await Peer.identified(lookupd.tcpAddress, {
    ...IDENTITY,
    broadcast_address: 'n2.test',
  })
  await register(other, 'orders')
  const lookUp = (): Promise<Lookup> => read<Lookup>(lookupd, '/lookup?topic=orders')
  const firstRemoteAddress = async (): Promise<string> =>
    (await lookUp()).producers[0]!.remote_address
  await until(
    'it is listed as a member',
    async () => (await firstRemoteAddress()) === nsqd!.address,
  )
  const { channels, producers } = await lookUp()
  assert.deepEqual(channels, ['archive', 'billing'])
  const hosts = producers.map(({ broadcast_address: host }) => host)
  assert.deepEqual(hosts, ['n1.test', 'n2.test'])
  assert.equal((await read<Lookup>(lookupd, '/nodes')).producers.length, 2)
})

void test('with verified client certificates, it does not gossip without a key', async () => {
  const options = { gossipAddress: '127.0.0.1:0', tlsClientAuthPolicy: 'require-verify' }
  await assert.rejects(startLookupd(options), /--gossip-address needs --gossip-key-file/)
})
