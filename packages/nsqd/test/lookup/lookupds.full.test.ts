import assert from 'node:assert/strict'
import os from 'node:os'
import { suite, test, type TestContext } from 'node:test'

import { Client, findFreePort, until } from '@tsq/testing'

import type { Nsqd } from '../../src/nsqd.ts'
import { FakeNsqlookupd, framed } from '../support/fake-nsqlookupd.ts'
import { post } from '../support/http.ts'
import { runNsqd } from '../support/nsqd.ts'

/** Everything else that an nsqlookupd was sent is the same at every connection. */
function registrations(lookupd: FakeNsqlookupd): string[] {
  return lookupd.received.filter((command) => /^(UN)?REGISTER/.test(command))
}

function isIdentified(lookupd: FakeNsqlookupd): boolean {
  return lookupd.received.some((command) => command.startsWith('IDENTIFY'))
}

async function withLookupds(
  t: TestContext,
  count: number,
  run: (nsqd: Nsqd, ...lookupds: FakeNsqlookupd[]) => Promise<void>,
  httpClientRequestTimeoutMs = 5_000,
): Promise<void> {
  const lookupds = await Promise.all(Array.from({ length: count }, () => FakeNsqlookupd.start()))
  try {
    const nsqlookupdTcpAddresses = lookupds.map(({ address }) => address)
    const nsqd = await runNsqd(t, { nsqlookupdTcpAddresses, httpClientRequestTimeoutMs })
    await until('IDENTIFY', () => lookupds.every(isIdentified))
    await run(nsqd, ...lookupds)
  } finally {
    for (const lookupd of lookupds) await lookupd[Symbol.asyncDispose]()
  }
}

/** Publishes by TCP and waits for OK. */
async function publish(nsqd: Nsqd, topic: string, body: string): Promise<void> {
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.publish(topic, body), 'OK')
}

/** Waits until the topic `orders` has passed its messages to its channels. */
async function untilReleased(nsqd: Nsqd): Promise<void> {
  await until('the topic is empty', () => nsqd.broker.find('orders')?.stats().depth === 0)
}

function depths(nsqd: Nsqd, topicName: string): Record<string, number> {
  const topic = nsqd.broker.find(topicName)
  assert.ok(topic)
  const channels = [...topic.channels.values()].map(
    (channel) => [channel.name as string, channel.stats().depth] as const,
  )
  return { '': topic.stats().depth, ...Object.fromEntries(channels) }
}

void suite('nsqd and its nsqlookupds', () => {
  void test('identifies itself', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      assert.equal(
        lookupd.received[1],
        `IDENTIFY {"broadcast_address":"127.0.0.1","hostname":${JSON.stringify(os.hostname())},` +
          `"http_port":${nsqd.httpPort},"tcp_port":${nsqd.tcpPort},` +
          '"topology_region":"","topology_zone":"","version":"1.3.0"}',
      )
    }))

  void test('takes no failure of an nsqlookupd for the absence of a tombstone', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      await publish(nsqd, 'orders', 'one')
      const node = { broadcast_address: '127.0.0.1', tcp_port: nsqd.tcpPort, topics: ['orders'] }
      const former: object[] = []
      lookupd.isNodeListEmpty = false
      async function ask(status: number, ...tombstones: boolean[]) {
        const producers = tombstones.map((is) => ({ ...node, tombstones: [is] }))
        lookupd.onHttp = (_, response) =>
          void response
            .writeHead(status)
            .end(JSON.stringify({ producers, 'topic:orders:': former }))
        const found = await nsqd.lookupds.registrationsOf(nsqd.broker.find('orders')!)
        return [...found.registrations, ...found.doubts].join()
      }
      await until('it is registered', () => registrations(lookupd).length === 1)
      assert.equal(await ask(200, false), 'listed')
      assert.match(await ask(500, false), /tombstone: .* returned 500/)
      assert.match(await ask(200), /tombstone: it does not list this node/)
      former.push({ ...node, tombstoned: true })
      assert.match(await ask(200, false), /tombstone: it has an expired one/)
      lookupd.dropConnections()
      await until('it is registered again', () => registrations(lookupd).length === 2)
      assert.match(await ask(200, false), /tombstone: this node has just registered again/)
      assert.ok((await nsqd.lookupds.registrationsOf(nsqd.broker.find('orders')!)).mayBeLost)
      assert.equal(await ask(200, true), 'tombstoned')
    }))

  void test('advertises the broadcast ports if they are set', async (t) => {
    await using lookupd = await FakeNsqlookupd.start()
    const options = {
      nsqlookupdTcpAddresses: [lookupd.address],
      broadcastTcpPort: 44,
      broadcastHttpPort: 55,
    }
    await runNsqd(t, options)
    await until('IDENTIFY', () => isIdentified(lookupd))
    assert.match(lookupd.received[1]!, /"http_port":55,"tcp_port":44,/)
  })

  void test('announces created and deleted topics and channels to every nsqlookupd', (t) =>
    withLookupds(t, 2, async (nsqd, one, two) => {
      await post(nsqd, '/topic/create?topic=orders')
      await post(nsqd, '/channel/create?topic=orders&channel=a')
      await post(nsqd, '/channel/create?topic=orders&channel=b')
      await post(nsqd, '/channel/delete?topic=orders&channel=a')
      await post(nsqd, '/topic/delete?topic=orders')
      for (const lookupd of [one, two]) {
        await until('6 registrations', () => registrations(lookupd).length === 6)
        assert.deepEqual(registrations(lookupd), [
          'REGISTER orders',
          'REGISTER orders a',
          'REGISTER orders b',
          'UNREGISTER orders a',
          'UNREGISTER orders b',
          'UNREGISTER orders',
        ])
      }
    }))

  void test('unregisters ephemeral names when their consumer leaves', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      const client = await Client.open(nsqd.tcpAddress)
      client.send('SUB t#ephemeral c#ephemeral\n')
      assert.equal(await client.response(), 'OK')
      client.close()
      await until('4 registrations', () => registrations(lookupd).length === 4)
      assert.deepEqual(registrations(lookupd), [
        'REGISTER t#ephemeral',
        'REGISTER t#ephemeral c#ephemeral',
        'UNREGISTER t#ephemeral c#ephemeral',
        'UNREGISTER t#ephemeral',
      ])
    }))

  void test('registers everything again with an nsqlookupd that comes back', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      await post(nsqd, '/topic/create?topic=empty')
      await post(nsqd, '/topic/create?topic=orders')
      await post(nsqd, '/channel/create?topic=orders&channel=a')
      await until('3 registrations', () => registrations(lookupd).length === 3)
      lookupd.received.length = 0
      lookupd.dropConnections()
      await until('2 registrations', () => registrations(lookupd).length === 2)
      assert.deepEqual(registrations(lookupd), ['REGISTER empty', 'REGISTER orders a'])
    }))

  void test('keeps announcing to one nsqlookupd while another is stuck', (t) =>
    withLookupds(t, 2, async (nsqd, stuck, good) => {
      stuck.respond = () => undefined
      for (let i = 0; i < 20; i++) await post(nsqd, `/topic/create?topic=t${i}`)
      await until('20 registrations', () => registrations(good).length === 20)
      assert.ok(registrations(stuck).length >= 1)
    }))

  void test('stops announcing to an nsqlookupd that is no longer configured', (t) =>
    withLookupds(t, 2, async (nsqd, one, two) => {
      nsqd.lookupds.addresses = [two.address]
      await until('the end of the connection', () => one.sockets.size === 0)
      await post(nsqd, '/topic/create?topic=orders')
      await until('a registration', () => registrations(two).length === 1)
      assert.deepEqual(registrations(one), [])
      nsqd.lookupds.addresses = [one.address, one.address]
      await until('a registration', () => registrations(one).length === 1)
      assert.equal(one.sockets.size, 1)
    }))
})

void test('the tombstones that a stop stores are complete only if every nsqlookupd has responded', (t) =>
  withLookupds(t, 2, async (nsqd, one, two) => {
    const self = JSON.parse(/\{.*/.exec(one.received.join('\n'))![0]) as object
    const debug = { 'topic:a:': [{ ...self, tombstoned: true }], 'topic:b:': [self] }
    one.onHttp = (_, response) => response.end(JSON.stringify(debug))
    two.onHttp = (_, response) => response.end('{}')
    const ask = () => nsqd.lookupds.tombstonesOf(['a', 'b'] as never)
    await until('both are connected', async () => (await ask()).isComplete)
    assert.deepEqual(await ask(), { topics: ['a'], isComplete: true })
    two.onHttp = (_, response) => response.writeHead(500).end()
    assert.deepEqual(await ask(), { topics: ['a'], isComplete: false })
    nsqd.lookupds.addresses = [one.address]
    assert.deepEqual(await ask(), { topics: ['a'], isComplete: false })
  }))

void suite('channels that a new topic has elsewhere', () => {
  void test('receive the first message, however the topic is created', (t) =>
    withLookupds(t, 2, async (nsqd, one, two) => {
      one.channels = { orders: ['a', 'b', 'c#ephemeral', 'no name', ''] }
      two.channels = { orders: ['b', 'd'] }
      await publish(nsqd, 'orders', 'first')
      await untilReleased(nsqd)
      assert.deepEqual(depths(nsqd, 'orders'), { '': 0, a: 1, b: 1, d: 1 })
      assert.equal(one.httpRequests[0]?.url, '/channels?topic=orders')
      assert.equal(one.httpRequests[0]?.headers.accept, 'application/vnd.nsq; version=1.0')
    }))

  void test('are not queried again for an existing topic', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      await publish(nsqd, 'orders', 'first')
      await publish(nsqd, 'orders', 'second')
      await until('a request for the channels', () => lookupd.httpRequests.length > 0)
      assert.equal(lookupd.httpRequests.length, 1)
    }))

  void test('are queried with the topic name escaped', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      await publish(nsqd, 'orders#ephemeral', 'first')
      await until('a request for the channels', () => lookupd.httpRequests.length > 0)
      assert.equal(lookupd.httpRequests[0]?.url, '/channels?topic=orders%23ephemeral')
    }))

  void test('delay no publish while an nsqlookupd is stuck', (t) =>
    withLookupds(
      t,
      1,
      async (nsqd, stuck) => {
        stuck.onHttp = () => undefined
        await publish(nsqd, 'orders', 'first')
        await until('a request for the channels', () => stuck.httpRequests.length > 0)
        assert.deepEqual(depths(nsqd, 'orders'), { '': 1 })
      },
      3_600_000,
    ))

  void test('delay delivery until the request to a stuck nsqlookupd times out', (t) =>
    withLookupds(
      t,
      2,
      async (nsqd, stuck, good) => {
        stuck.onHttp = () => undefined
        good.channels = { orders: ['a', 'b'] }
        const started = performance.now()
        await publish(nsqd, 'orders', 'first')
        using consumer = await Client.open(nsqd.tcpAddress)
        consumer.send('SUB orders mine\nRDY 1\n')
        assert.equal(await consumer.response(), 'OK')
        assert.equal((await consumer.next()).text, 'first')
        assert.ok(performance.now() - started >= 1_490)
        assert.deepEqual(depths(nsqd, 'orders'), { '': 0, a: 1, b: 1, mine: 0 })
      },
      1_500,
    ))

  const bad: [what: string, onHttp: NonNullable<FakeNsqlookupd['onHttp']>][] = [
    ['an error', (_, response) => response.writeHead(500).end('no')],
    ['garbage', (_, response) => response.end('{"channels":')],
    ['another shape', (_, response) => response.end('{"channels":{"a":1}}')],
    ['nothing and closes', (_, response) => response.socket?.destroy()],
    [
      'half of it and closes',
      (_, response) => {
        response.write('{"channels":["a"')
        setTimeout(() => response.socket?.destroy(), 20)
      },
    ],
    [
      'an endless response',
      (_, response) => {
        const more = (): void => {
          while (!response.destroyed && response.write('["a",'.repeat(10_000)));
          if (!response.destroyed) response.once('drain', more)
        }
        more()
      },
    ],
  ]
  for (const [what, onHttp] of bad) {
    void test(`are created from the other responses when one nsqlookupd returns ${what}`, (t) =>
      withLookupds(t, 2, async (nsqd, broken, good) => {
        broken.onHttp = onHttp
        good.channels = { orders: ['a'] }
        await publish(nsqd, 'orders', 'first')
        await untilReleased(nsqd)
        assert.deepEqual(depths(nsqd, 'orders'), { '': 0, a: 1 })
      }))
  }

  void test('are not queried from an nsqlookupd without a broadcast address', async (t) => {
    await using lookupd = await FakeNsqlookupd.start()
    lookupd.broadcastAddress = ''
    const nsqd = await runNsqd(t, { nsqlookupdTcpAddresses: [lookupd.address] })
    await until('IDENTIFY', () => isIdentified(lookupd))
    await publish(nsqd, 'orders', 'first')
    await until('a registration', () => registrations(lookupd).length === 1)
    assert.equal(lookupd.httpRequests.length, 0)
  })

  void test('are found for a topic created before the first connection is established', async (t) => {
    await using lookupd = await FakeNsqlookupd.start()
    lookupd.channels = { orders: ['a', 'b'] }
    let identify: (() => void) | undefined
    lookupd.respond = (command) => {
      if (!command.startsWith('IDENTIFY')) return framed('OK')
      identify = () => [...lookupd.sockets][0]?.write(framed(lookupd.info))
      return undefined
    }
    const nsqd = await runNsqd(t, { nsqlookupdTcpAddresses: [lookupd.address] })
    await publish(nsqd, 'orders', 'first')
    await until('IDENTIFY', () => isIdentified(lookupd))
    assert.deepEqual(depths(nsqd, 'orders'), { '': 1 })
    identify?.()
    await untilReleased(nsqd)
    assert.deepEqual(depths(nsqd, 'orders'), { '': 0, a: 1, b: 1 })
  })

  void test('are not waited for while no nsqlookupd can be reached', async (t) => {
    const port = await findFreePort()
    const nsqd = await runNsqd(t, { nsqlookupdTcpAddresses: [`127.0.0.1:${port}`] })
    await publish(nsqd, 'orders', 'first')
    using consumer = await Client.open(nsqd.tcpAddress)
    consumer.send('SUB orders mine\nRDY 1\n')
    assert.equal(await consumer.response(), 'OK')
    assert.equal((await consumer.next()).text, 'first')
  })

  void test('get every message if no nsqlookupd responds until that has been consumed', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      lookupd.channels = { orders: ['listed', 'subscribed', 'deleted'] }
      lookupd.onHttp = (_, response) => response.writeHead(500).end()
      using consumer = await Client.open(nsqd.tcpAddress)
      consumer.send('SUB orders mine\nRDY 1\n')
      assert.equal(await consumer.response(), 'OK')
      await publish(nsqd, 'orders', 'first')
      assert.equal((await consumer.next()).text, 'first')
      for (const verb of ['create', 'delete'])
        await post(nsqd, `/channel/${verb}?topic=orders&channel=deleted`)
      await post(nsqd, '/channel/create?topic=orders&channel=subscribed')
      lookupd.onHttp = undefined
      await until('the listed channel', () => 'listed' in depths(nsqd, 'orders'))
      await post(nsqd, '/channel/create?topic=orders&channel=new')
      assert.deepEqual(depths(nsqd, 'orders'), { '': 0, mine: 0, subscribed: 1, listed: 1, new: 0 })
    }))

  for (const isBackFirst of [true, false]) {
    void test(`get every message if nsqlookupd returns empty ${isBackFirst ? 'before' : 'after'} the topic is created`, (t) =>
      withLookupds(t, 1, async (nsqd, lookupd) => {
        const reconnected = () => until('IDENTIFY', () => isIdentified(lookupd))
        lookupd.received.length = 0
        if (!isBackFirst) lookupd.onHttp = (_, response) => response.writeHead(500).end()
        lookupd.dropConnections()
        if (isBackFirst) await reconnected()
        await publish(nsqd, 'orders', 'first')
        await post(nsqd, '/channel/create?topic=orders&channel=mine')
        await untilReleased(nsqd)
        await reconnected()
        lookupd.onHttp = undefined
        if (!isBackFirst) await until('an empty response', () => lookupd.httpRequests.length === 2)
        const { clock } = nsqd.broker
        const now = clock.now.bind(clock)
        t.mock.method(clock, 'now', () => now() + 35_000)
        lookupd.channels = { orders: ['late'] }
        await until('the late channel', () => 'late' in depths(nsqd, 'orders'))
        await post(nsqd, '/channel/create?topic=orders&channel=new')
        assert.deepEqual(depths(nsqd, 'orders'), { '': 0, mine: 1, late: 1, new: 0 })
      }))
  }

  void test('are not recreated if they are deleted before the response arrives', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      let respond: (() => void) | undefined
      lookupd.onHttp = (_, response) => {
        respond = () => response.end('{"channels":["a","b"]}')
      }
      await post(nsqd, '/topic/create?topic=orders')
      await post(nsqd, '/channel/create?topic=orders&channel=a')
      await until('a request for the channels', () => lookupd.httpRequests.length === 1)
      await post(nsqd, '/channel/delete?topic=orders&channel=a')
      respond?.()
      await until('the other one', () => registrations(lookupd).includes('REGISTER orders b'))
      assert.deepEqual(registrations(lookupd).slice(1), [
        'REGISTER orders a',
        'UNREGISTER orders a',
        'REGISTER orders b',
      ])
    }))

  void test('are not created if the topic is deleted during the query', (t) =>
    withLookupds(t, 1, async (nsqd, lookupd) => {
      let respond: (() => void) | undefined
      lookupd.onHttp = (_, response) => {
        respond = () => response.end('{"channels":["a"]}')
      }
      await publish(nsqd, 'orders', 'first')
      await until('a request for the channels', () => lookupd.httpRequests.length === 1)
      await post(nsqd, '/topic/delete?topic=orders')
      respond?.()
      await until('2 registrations', () => registrations(lookupd).length === 2)
      assert.deepEqual(registrations(lookupd), ['REGISTER orders', 'UNREGISTER orders'])
      assert.equal(nsqd.broker.find('orders'), undefined)
    }))
})
