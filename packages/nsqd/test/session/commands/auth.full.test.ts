import assert from 'node:assert/strict'
import { suite, test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { clusterStatus } from '@tsq/admin'
import { encodeAuth, encodeIdentify, encodeMpub, encodePub, type TopicName } from '@tsq/protocol'
import { Client, int32, ManualTimers, sized, until } from '@tsq/testing'

import type { Nsqd } from '../../../src/nsqd.ts'
import type { NsqdOptions } from '../../../src/options/options.ts'
import { allowAll, type AuthQuery, FakeAuthServer } from '../../support/fake-auth-server.ts'
import { getJson, post } from '../../support/http.ts'
import { runNsqd } from '../../support/nsqd.ts'

const AUTH_RESPONSE = '{"identity":"bob","identity_url":"http://example/bob","permission_count":1}'
const topic = 't' as TopicName

async function withAuth(
  t: TestContext,
  run: (server: FakeAuthServer, nsqd: Nsqd) => Promise<void>,
  options: Partial<NsqdOptions> = {},
): Promise<void> {
  await using server = await FakeAuthServer.start()
  const nsqd = await runNsqd(t, { authHttpAddresses: [server.address], ...options })
  await run(server, nsqd)
}

/** Stops the broker's clock until the result is disposed. */
function stopClock(t: TestContext, { broker: { clock } }: Nsqd): ManualTimers & Disposable {
  const timers = new ManualTimers()
  const startMs = Math.ceil(clock.now())
  t.mock.method(clock, 'now', () => startMs + timers.now())
  t.mock.method(clock, 'after', (ms: number, run: () => void) => timers.after(ms, run))
  return Object.assign(timers, { [Symbol.dispose]: () => t.mock.restoreAll() })
}

/** Sends `parts` on a new connection and returns the responses. The last part must cause a fatal error. */
async function responsesTo(nsqd: Nsqd, ...parts: (string | Uint8Array)[]): Promise<string[]> {
  using client = await Client.open(nsqd.tcpAddress)
  client.send(...parts)
  await client.ended()
  return textsOf(client)
}

function textsOf(client: Client): string[] {
  return client.frames.map(({ text }) => text)
}

/** Sends AUTH and returns the query that the auth server got. */
async function queryOf(
  server: FakeAuthServer,
  nsqd: Nsqd,
  secret: string | Uint8Array,
): Promise<AuthQuery> {
  using client = await Client.open(nsqd.tcpAddress)
  assert.equal(await client.request('AUTH', secret), AUTH_RESPONSE)
  return server.queries.at(-1)!
}

void suite('AUTH', () => {
  void test('queries the auth server with GET', (t) =>
    withAuth(t, async (server, nsqd) => {
      assert.deepEqual(await queryOf(server, nsqd, 'sec ret/&'), {
        method: 'GET',
        url: '/auth?common_name=&remote_ip=127.0.0.1&secret=sec+ret%2F%26&tls=false',
        accept: 'application/vnd.nsq; version=1.0',
        contentType: '',
        body: '',
      })
      const { url } = await queryOf(server, nsqd, Buffer.of(0xff, 0, 0x7e))
      assert.match(url, /&secret=%FF%00~&/)
    }))

  void test('queries the auth server with POST if configured', (t) =>
    withAuth(
      t,
      async (server, nsqd) => {
        assert.deepEqual(await queryOf(server, nsqd, 'sec'), {
          method: 'POST',
          url: '/auth',
          accept: 'application/vnd.nsq; version=1.0',
          contentType: 'application/json',
          body: '{"common_name":[""],"remote_ip":["127.0.0.1"],"secret":["sec"],"tls":["false"]}',
        })
      },
      { authHttpRequestMethod: 'post' },
    ))

  void test('uses a configured URL unchanged, including its query', async (t) => {
    await using server = await FakeAuthServer.start()
    const authHttpAddresses = [`http://${server.address}/v1/check?site=a`]
    const nsqd = await runNsqd(t, { authHttpAddresses })
    const { url } = await queryOf(server, nsqd, 'x')
    assert.equal(url, '/v1/check?site=a&common_name=&remote_ip=127.0.0.1&secret=x&tls=false')
  })

  void test('is reported in the IDENTIFY response and in /stats', (t) =>
    withAuth(t, async (_, nsqd) => {
      using client = await Client.open(nsqd.tcpAddress)
      client.send(encodeIdentify({ feature_negotiation: true }))
      assert.match(await client.response(), /"auth_required":true/)
      client.send(encodeAuth('x'), 'SUB t c\n')
      assert.equal(await client.response(), AUTH_RESPONSE)
      assert.equal(await client.response(), 'OK')
      const stats = JSON.stringify(await getJson(nsqd, '/stats?format=json'))
      const fields =
        '"user_agent":"","authed":true,"auth_identity":"bob",' +
        '"auth_identity_url":"http://example/bob","topology_zone"'
      assert.ok(stats.includes(fields), stats)
    }))

  void test('is refused without an auth server', async (t) => {
    const nsqd = await runNsqd(t, {})
    assert.deepEqual(await responsesTo(nsqd, encodeAuth('x')), ['E_AUTH_DISABLED AUTH disabled'])
  })

  void test('is refused the second time', (t) =>
    withAuth(t, async (_, nsqd) => {
      assert.deepEqual(await responsesTo(nsqd, encodeAuth('x'), encodeAuth('x')), [
        AUTH_RESPONSE,
        'E_INVALID AUTH already set',
      ])
    }))

  void test('is refused after SUB', (t) =>
    withAuth(t, async (_, nsqd) => {
      assert.deepEqual(await responsesTo(nsqd, encodeAuth('x'), 'SUB t c\n', encodeAuth('x')), [
        AUTH_RESPONSE,
        'OK',
        'E_INVALID cannot AUTH in current state',
      ])
    }))

  const malformed: [parts: (string | Uint8Array)[], error: string][] = [
    [['AUTH \n'], 'E_INVALID AUTH invalid number of parameters'],
    [['AUTH x\n'], 'E_INVALID AUTH invalid number of parameters'],
    [['AUTH\n', int32(101)], 'E_BAD_BODY AUTH body too big 101 > 100'],
    [['AUTH\n', int32(0)], 'E_BAD_BODY AUTH invalid body size 0'],
    [['AUTH\n', int32(-1)], 'E_BAD_BODY AUTH invalid body size -1'],
  ]
  for (const [parts, error] of malformed) {
    void test(`answers ${error}`, (t) =>
      withAuth(
        t,
        async (server, nsqd) => {
          assert.deepEqual(await responsesTo(nsqd, ...parts), [error])
          assert.equal(server.queries.length, 0)
        },
        { maxBodySize: 100 },
      ))
  }

  void test('is refused with a truncated body', (t) =>
    withAuth(t, async (_, nsqd) => {
      const truncated: [Uint8Array[], string][] = [
        [[], 'E_BAD_BODY AUTH failed to read body size'],
        [[int32(5), Buffer.from('x')], 'E_BAD_BODY AUTH failed to read body'],
      ]
      for (const [parts, error] of truncated) {
        using client = await Client.open(nsqd.tcpAddress)
        client.send('AUTH\n', ...parts)
        client.shut()
        assert.equal(await client.response(), error)
      }
    }))

  void test('is refused without any authorization', (t) =>
    withAuth(t, async (server, nsqd) => {
      server.onQuery = (response) => response.end(allowAll({ authorizations: [] }))
      assert.deepEqual(await responsesTo(nsqd, encodeAuth('x')), [
        'E_UNAUTHORIZED AUTH no authorizations found',
      ])
    }))

  const failing: [what: string, onQuery: FakeAuthServer['onQuery'], timeoutMs?: number][] = [
    ['refuses', (response) => response.writeHead(403).end('{}')],
    ['fails', (response) => response.writeHead(500).end(allowAll())],
    ['answers 201', (response) => response.writeHead(201).end(allowAll())],
    ['redirects', (response) => response.writeHead(302, { Location: '/' }).end()],
    ['answers garbage', (response) => response.end('{"ttl":')],
    ['returns a ttl of 0', (response) => response.end(allowAll({ ttl: 0 }))],
    ['closes at once', (response) => response.socket?.destroy()],
    [
      'closes in the middle',
      (response) => {
        response.writeHead(200, { 'Content-Length': 1_000 })
        response.write('{"ttl":60,')
        setTimeout(() => response.socket?.destroy(), 20)
      },
    ],
    ['does not respond', () => undefined, 200],
    [
      'sends an endless response',
      (response) => {
        const more = (): void => {
          while (!response.destroyed && response.write(' '.repeat(50_000)));
          if (!response.destroyed) response.once('drain', more)
        }
        more()
      },
      200,
    ],
    [
      'responds very slowly',
      (response) => {
        const timer = setInterval(() => response.write(' '), 20)
        response.on('close', () => clearInterval(timer))
      },
      200,
    ],
  ]
  for (const [what, onQuery, timeoutMs = 5_000] of failing) {
    void test(`fails with a server that ${what}, and tries the next`, (t) =>
      withAuth(
        t,
        async (server, nsqd) => {
          server.onQuery = onQuery
          assert.deepEqual(await responsesTo(nsqd, encodeAuth('x')), ['E_AUTH_FAILED AUTH failed'])
          assert.equal(server.queries.length, 1, 'each server is asked once')
          await using good = await FakeAuthServer.start()
          const options = {
            authHttpAddresses: [server.address, good.address],
            httpClientRequestTimeoutMs: timeoutMs,
          }
          const other = await runNsqd(t, options)
          for (let i = 0; i < 2; i++) await queryOf(good, other, 'x')
        },
        { httpClientRequestTimeoutMs: timeoutMs },
      ))
  }

  void test('a denied login or subscription is a finding, and other errors are not', async (t) => {
    const nsqd = await runNsqd(t, { authHttpAddresses: ['127.0.0.1:1'] })
    const causesAfter = async (command: string | Uint8Array): Promise<string> => {
      await responsesTo(nsqd, command)
      const { findings } = await clusterStatus({
        servers: { lookupds: [], nsqds: [nsqd.httpAddress] },
        isWholeCluster: false,
        nsqdSecret: '',
      })
      const denied = findings.filter(({ code }) => code === 'CLIENTS_DENIED')
      return denied.map(({ level, cause }) => `${level}: ${cause}`).join()
    }
    assert.equal(await causesAfter('FIN\n'), '')
    assert.match(
      await causesAfter(encodeAuth('x')),
      /^notice: .* to 1 connection, .* from 127\.0\.0\.1: E_AUTH_FAILED for AUTH$/,
    )
    assert.match(await causesAfter('SUB t c\n'), / to 2 connections, .*: E_AUTH_FIRST for SUB$/)
  })

  void test('fails if the auth server is unreachable', async (t) => {
    const nsqd = await runNsqd(t, { authHttpAddresses: ['127.0.0.1:1', 'http://127.0.0.1:1/x'] })
    assert.deepEqual(await responsesTo(nsqd, encodeAuth('x')), ['E_AUTH_FAILED AUTH failed'])
  })
})

void suite('with an auth server', () => {
  const mpub = encodeMpub(topic, [Buffer.from('x')])
  const pub = encodePub(topic, Buffer.from('x'))
  const dpub = Buffer.concat([Buffer.from('DPUB t 10\n'), sized('x')])

  const commands: [name: string, bytes: string | Uint8Array, channel: string][] = [
    ['SUB', 'SUB t c\n', 'c'],
    ['PUB', pub, ''],
    ['MPUB', mpub, ''],
    ['DPUB', dpub, ''],
  ]
  for (const [name, bytes, channel] of commands) {
    void test(`${name} needs AUTH first`, (t) =>
      withAuth(t, async (server, nsqd) => {
        assert.deepEqual(await responsesTo(nsqd, bytes), [
          `E_AUTH_FIRST AUTH required before ${name}`,
        ])
        assert.equal(nsqd.broker.size, 0)
        assert.equal(server.queries.length, 0)
      }))

    void test(`${name} needs permission for the topic and channel`, (t) =>
      withAuth(t, async (server, nsqd) => {
        const wrong = name === 'SUB' ? 'publish' : 'subscribe'
        const right = name === 'SUB' ? 'subscribe' : 'publish'
        const authorizations = [
          { topic: 't', channels: ['.*'], permissions: [wrong] },
          { topic: 't2|xt', channels: ['.*'], permissions: [right] },
          { topic: 't', channels: ['cc', 'x'], permissions: [right] },
        ]
        server.onQuery = (response) => response.end(allowAll({ authorizations }))
        const responses = await responsesTo(nsqd, encodeAuth('x'), bytes)
        assert.deepEqual(responses.slice(1), [
          `E_UNAUTHORIZED AUTH failed for ${name} on "t" "${channel}"`,
        ])
        assert.equal(nsqd.broker.size, 0)
      }))

    void test(`${name} is accepted with permission`, (t) =>
      withAuth(t, async (_, nsqd) => {
        using client = await Client.open(nsqd.tcpAddress)
        client.send(encodeAuth('x'), bytes)
        assert.deepEqual([await client.response(), await client.response()], [AUTH_RESPONSE, 'OK'])
      }))
  }

  void test('a command waits for a new query once the grant has expired', (t) =>
    withAuth(t, async (server, nsqd) => {
      using timers = stopClock(t, nsqd)
      server.onQuery = (response) => response.end(allowAll({ ttl: 1 }))
      const clients: Client[] = []
      for (const _ of commands) {
        const client = await Client.open(nsqd.tcpAddress)
        client.send(encodeAuth('x'))
        assert.equal(await client.response(), AUTH_RESPONSE)
        clients.push(client)
      }
      timers.advance(999)
      clients[0]!.send(pub)
      assert.equal(await clients[0]!.response(), 'OK')
      assert.equal(server.queries.length, commands.length)
      timers.advance(1)
      for (const [i, [name, bytes]] of commands.entries()) {
        clients[i]!.send(bytes, pub)
        assert.equal(await clients[i]!.response(), 'OK', name)
        assert.equal(await clients[i]!.response(), 'OK', name)
        assert.equal(server.queries.length, commands.length + i + 1)
        clients[i]!.close()
      }
    }))

  void test('HTTP requests need no secret', (t) =>
    withAuth(t, async (server, nsqd) => {
      await post(nsqd, '/pub?topic=t', 'x')
      assert.equal(server.queries.length, 0)
    }))

  void test('later commands are buffered in order, and other clients are not delayed', (t) =>
    withAuth(t, async (server, nsqd) => {
      let respond: (() => void) | undefined
      server.onQuery = (response) => (respond = () => response.end(allowAll()))
      using client = await Client.open(nsqd.tcpAddress)
      const bodies = Array.from({ length: 50 }, (_, i) =>
        Buffer.from(`body ${i} `.repeat(i * 20 + 1)),
      )
      const all = Buffer.concat([
        encodeAuth('x'),
        ...bodies.map((body) => encodePub(topic, body)),
        encodeMpub(topic, bodies),
        Buffer.from('SUB t c\nRDY 200\n'),
      ])
      for (let at = 0; at < all.length; at += 7_001) {
        client.send(all.subarray(at, at + 7_001))
        await sleep(1)
      }
      await until('a query', () => server.queries.length === 1)
      using other = await Client.open(nsqd.tcpAddress)
      other.send('PUB nope\n', sized('x'))
      assert.equal(await other.response(), 'E_AUTH_FIRST AUTH required before PUB')
      assert.deepEqual(client.frames, [])
      respond?.()
      await until('all answers and messages', () => client.frames.length === 153)
      assert.deepEqual(textsOf(client).slice(0, 53), [
        AUTH_RESPONSE,
        ...Array<string>(52).fill('OK'),
      ])
      const texts = bodies.map((body) => body.toString())
      assert.deepEqual(textsOf(client).slice(53), [...texts, ...texts])
    }))

  void test('a client that disconnects cancels its query', (t) =>
    withAuth(t, async (server, nsqd) => {
      let isGone = false
      server.onQuery = (response) => response.on('close', () => (isGone = true))
      const client = await Client.open(nsqd.tcpAddress)
      client.send(encodeAuth('x'))
      await until('a query', () => server.queries.length === 1)
      await nsqd.close()
      await client.ended()
      await until('the end of the query', () => isGone)
    }))

  void test('a client that pipelines its commands and half-closes gets every response', (t) =>
    withAuth(t, async (server, nsqd) => {
      server.onQuery = (response) => setTimeout(() => response.end(allowAll()), 50)
      using client = await Client.open(nsqd.tcpAddress)
      client.send(encodeAuth('x'), pub, mpub)
      client.shut()
      await client.ended()
      assert.deepEqual(textsOf(client), [AUTH_RESPONSE, 'OK', 'OK'])
    }))

  void test('a client does not miss heartbeats while it waits', (t) =>
    withAuth(t, async (server, nsqd) => {
      let respond: (() => void) | undefined
      server.onQuery = (response) => (respond = () => response.end(allowAll()))
      using client = await Client.open(nsqd.tcpAddress)
      client.send(encodeIdentify({ heartbeat_interval: 1_000 }), encodeAuth('x'), pub)
      // A client that could have responded is dropped before the third.
      await until('three heartbeats', () => client.frames.length >= 4)
      respond!()
      await until('the answer to AUTH', () => textsOf(client).includes(AUTH_RESPONSE))
      assert.deepEqual(textsOf(client).slice(0, 4), [
        'OK',
        '_heartbeat_',
        '_heartbeat_',
        '_heartbeat_',
      ])
      await until('OK', () => textsOf(client).at(-1) === 'OK')
    }))
})
