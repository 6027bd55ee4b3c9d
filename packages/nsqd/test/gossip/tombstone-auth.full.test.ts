import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'

import { HttpServer, silentLogger } from '@tsq/daemon'
import { findFreePort, gossipKeyFile, until } from '@tsq/testing'

import type { Nsqd } from '../../src/index.ts'
import { routesOf } from '../../src/listeners.ts'
import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { runNsqd } from '../support/nsqd.ts'

/** An nsqd whose announced HTTP port serves `/topic/tombstone` as a replicated node does. */
async function replicatedNode(
  t: TestContext,
  auth: FakeAuthServer,
  others: readonly Nsqd[],
  isGuarded = true,
) {
  const address = `127.0.0.1:${await findFreePort()}`
  const nsqd = await runNsqd(t, {
    httpAuth: true,
    ...(!isGuarded && { httpAuthTombstones: false }),
    authHttpAddresses: [auth.address],
    broadcastHttpPort: Number(address.split(':')[1]),
    gossipAddress: '127.0.0.1:0',
    gossipKeyFile: gossipKeyFile(),
    gossipJoin: others.map(({ gossip }) => gossip!.address),
  })
  Object.assign(nsqd, { replication: {} })
  const routes = routesOf(nsqd, nsqd.access).filter(({ path }) => path === '/topic/tombstone')
  Object.assign(nsqd, { replication: undefined })
  const server = await HttpServer.start({ address, routes, logger: silentLogger() })
  t.after(() => server.close())
  return { nsqd, address }
}

test('a tombstone needs manage, also when another node relays it', async (t) => {
  await using auth = await FakeAuthServer.start()
  auth.onQuery = (response, { url }) => {
    const permissions = [/secret=(\w+)/.exec(url)![1]]
    response.end(allowAll({ authorizations: [{ topic: '^t$', channels: ['.*'], permissions }] }))
  }
  const target = await replicatedNode(t, auth, [])
  const other = await replicatedNode(t, auth, [target.nsqd])
  target.nsqd.broker.topic('t' as never)
  await until('both know the topic', () =>
    [target, other].every(({ nsqd }) =>
      nsqd.gossip!.directory.listed().some(({ topics }) => topics.has('t')),
    ),
  )
  for (const { address } of [target, other]) {
    for (const [secret, expected] of [
      [undefined, 401],
      ['publish_only', 403],
      ['declare', 403],
      ['subscribe', 403],
      ['manage', 200],
      ['publish', 200],
    ] as const) {
      const { status } = await fetch(
        `http://${address}/topic/tombstone?topic=t&node=${target.address}`,
        {
          method: 'POST',
          headers: secret === undefined ? {} : { authorization: `Bearer ${secret}` },
        },
      )
      const isTombstoned = target.nsqd.gossip!.tombstones.take('t')
      assert.deepEqual([status, isTombstoned], [expected, expected === 200], secret)
    }
  }
})

test('with --http-auth-tombstones=false a tombstone needs no secret', async (t) => {
  await using auth = await FakeAuthServer.start()
  const target = await replicatedNode(t, auth, [], false)
  const other = await replicatedNode(t, auth, [target.nsqd], false)
  target.nsqd.broker.topic('t' as never)
  await until('the join', () => other.nsqd.gossip!.directory.listed().length === 2)
  for (const { address } of [target, other]) {
    const url = `http://${address}/topic/tombstone?topic=t&node=${target.address}`
    const { status } = await fetch(url, { method: 'POST' })
    assert.deepEqual([status, target.nsqd.gossip!.tombstones.take('t')], [200, true])
  }
})
