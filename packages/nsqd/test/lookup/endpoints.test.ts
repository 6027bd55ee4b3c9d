import assert from 'node:assert/strict'
import { suite, test } from 'node:test'
import { setImmediate as settle } from 'node:timers/promises'

import { ManualClock } from '@tsq/broker'
import { HttpClient, silentLogger } from '@tsq/daemon'
import { findFreePort, ipv6Missing, until } from '@tsq/testing'

import { Endpoints } from '../../src/lookup/endpoints.ts'
import { Lookupds } from '../../src/lookup/lookupds.ts'
import { FakeNsqlookupd } from '../support/fake-nsqlookupd.ts'

interface Fixture {
  readonly endpoints: Endpoints
  readonly clock: ManualClock
  /** The records of each name. A missing name fails to resolve. */
  readonly records: Record<string, string[]>
  /** The addresses that were last reported. */
  readonly found: () => string[]
}

function setUp(): Fixture {
  const clock = new ManualClock()
  const records: Record<string, string[]> = {}
  let found: string[] = []
  const endpoints = new Endpoints({
    clock,
    logger: silentLogger(),
    resolve: (host) => {
      const response = records[host]
      return response === undefined
        ? Promise.reject(new Error(`getaddrinfo ENOTFOUND ${host}`))
        : Promise.resolve(response)
    },
    onChange: (all) => (found = all.map(({ address }) => address)),
  })
  return { endpoints, clock, records, found: () => found }
}

void suite('nsqlookupd host names', () => {
  void test('resolve to all records of one address family, so that a dual-stack host counts once', async () => {
    const { endpoints, records, found } = setUp()
    records['lookup.example'] = ['10.0.0.2', '10.0.0.1', 'fd00::1']
    records['six.example'] = ['fd00::2']
    endpoints.addresses = [
      'lookup.example:4160',
      'six.example:4160',
      '10.0.0.9:4170',
      'localhost:4160',
    ]
    assert.deepEqual(
      found(),
      ['10.0.0.9:4170', 'localhost:4160'],
      'IP addresses and localhost need no lookup',
    )
    endpoints.start()
    await endpoints.resolved
    const expected = [
      '10.0.0.1:4160',
      '10.0.0.2:4160',
      '[fd00::2]:4160',
      '10.0.0.9:4170',
      'localhost:4160',
    ]
    assert.deepEqual(found(), expected)
    endpoints.close()
  })

  void test('are looked up again every 30 s: records come and go', async () => {
    const { endpoints, clock, records, found } = setUp()
    records['lookup.example'] = ['10.0.0.1']
    endpoints.addresses = ['lookup.example:4160']
    endpoints.start()
    await endpoints.resolved
    await settle()
    records['lookup.example'] = ['10.0.0.2', '10.0.0.3']
    clock.advance(29_999)
    await settle()
    assert.deepEqual(found(), ['10.0.0.1:4160'])
    clock.advance(1)
    await settle()
    assert.deepEqual(found(), ['10.0.0.2:4160', '10.0.0.3:4160'])
    endpoints.close()
    assert.equal(clock.pending, 0)
  })

  void test('keep their known records while lookups fail, and are retried sooner', async () => {
    const { endpoints, clock, records, found } = setUp()
    records['lookup.example'] = ['10.0.0.1']
    endpoints.addresses = ['lookup.example:4160']
    endpoints.start()
    await endpoints.resolved
    await settle()
    delete records['lookup.example']
    clock.advance(30_000)
    await settle()
    assert.deepEqual(found(), ['10.0.0.1:4160'])
    records['lookup.example'] = []
    clock.advance(5_000)
    await settle()
    assert.deepEqual(found(), ['10.0.0.1:4160'], 'an empty answer is a failure too')
    records['lookup.example'] = ['10.0.0.2']
    clock.advance(5_000)
    await settle()
    assert.deepEqual(found(), ['10.0.0.2:4160'])
    endpoints.close()
  })

  void test('that have a record in common are connected to once', async () => {
    const { endpoints, records, found } = setUp()
    records['one.example'] = ['10.0.0.1', '10.0.0.2']
    records['two.example'] = ['10.0.0.2']
    endpoints.addresses = ['one.example:4160', 'two.example:4160']
    endpoints.start()
    await endpoints.resolved
    assert.deepEqual(found(), ['10.0.0.1:4160', '10.0.0.2:4160'])
    endpoints.close()
  })

  void test('are dropped immediately when removed from the configuration', async () => {
    const { endpoints, records, found } = setUp()
    records['one.example'] = ['10.0.0.1']
    endpoints.addresses = ['one.example:4160']
    endpoints.start()
    await endpoints.resolved
    endpoints.addresses = ['10.0.0.7:4160']
    assert.deepEqual(found(), ['10.0.0.7:4160'])
    endpoints.close()
  })

  void test(
    'are connected to, and disconnected when their record disappears',
    { skip: ipv6Missing() },
    async () => {
      const port = await findFreePort()
      await using first = await FakeNsqlookupd.start({ host: '127.0.0.1', port })
      await using second = await FakeNsqlookupd.start({ host: '::1', port })
      const clock = new ManualClock()
      let records = ['::ffff:127.0.0.1', '::1']
      const timeouts = { connectTimeoutMs: 1_000, requestTimeoutMs: 1_000 }
      const client = new HttpClient(timeouts)
      const lookupds = new Lookupds({
        random: () => 0,
        addresses: [`lookup.example:${first.port}`],
        clock,
        logger: silentLogger(),
        client,
        requestTimeoutMs: 1_000,
        resolve: () => Promise.resolve(records),
        identity: () => ({ version: '1.3.0' }),
        topics: () => [],
      })
      lookupds.start()
      await until('2 commands', () => first.received.length === 2 && second.received.length === 2)
      records = ['::1']
      // By this clock their pings time out, and nsqd reconnects to those that are still configured.
      await until('only the record that is left is connected to', () => {
        clock.advance(1_000)
        return first.sockets.size === 0 && second.sockets.size === 1
      })
      const connections = first.received.length
      for (let i = 0; i < 60; i++) clock.advance(1_000)
      assert.equal(first.received.length, connections)
      lookupds.close()
      client.close()
    },
  )
})
