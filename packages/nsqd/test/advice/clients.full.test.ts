// Follows the advice for clients that nsqd turns away, with real connections.

import assert from 'node:assert/strict'
import { mkdirSync, rmSync } from 'node:fs'
import path from 'node:path'
import type { TestContext } from 'node:test'

import { clusterStatus } from '@tsq/admin'
import { type AdviceId, testAdvice } from '@tsq/admin/testing'
import { ConnectionMemory, silentLogger } from '@tsq/daemon'
import { makeCertificates } from '@tsq/testing'

import type { Nsqd, NsqdOptions } from '../../src/index.ts'
import { Listeners } from '../../src/listeners.ts'
import { sessionsFor } from '../../src/session/sessions.ts'
import { allowAll, FakeAuthServer } from '../support/fake-auth-server.ts'
import { post } from '../support/http.ts'
import { runNsqd, temporaryFolder } from '../support/nsqd.ts'
import { UpgradingClient } from '../support/upgrading-client.ts'

const { cert, key } = makeCertificates()
const TLS = { tlsCert: cert, tlsKey: key, tlsRequired: 'tcp-https' } as const
const HOUR_MS = 3_600_000

const lookAt = (nsqd: Nsqd) => async () => {
  const servers = { lookupds: [], nsqds: [nsqd.httpAddress] }
  return (await clusterStatus({ servers, isWholeCluster: false, nsqdSecret: '' })).findings
}

function skipAnHour(t: TestContext, { broker: { clock }, flow }: Nsqd): void {
  const now = clock.now.bind(clock)
  t.mock.method(clock, 'now', () => now() + HOUR_MS)
  flow.refusals.forgetOld()
}

interface Attempt {
  readonly identify?: object
  readonly secret?: string
  readonly command: string
  readonly body?: string
}

/** Resolves to whether nsqd has accepted it. */
async function attempt(
  nsqd: Pick<Nsqd, 'tcpAddress'>,
  { identify = {}, secret, command, body }: Attempt,
) {
  let client: UpgradingClient | undefined
  try {
    client = (await UpgradingClient.identified(nsqd.tcpAddress, identify)).client
    if (secret !== undefined) {
      client.command('AUTH', secret)
      if ((await client.next()).text.startsWith('E_')) return false
    }
    client.command(command, body)
    return (await client.next()).text === 'OK'
  } catch {
    return false
  } finally {
    client?.close()
  }
}

/** The secret `good` may do everything, `reader` may only subscribe, and no other is known. */
async function authOptions(t: TestContext) {
  const server = await FakeAuthServer.start()
  t.after(() => server[Symbol.asyncDispose]())
  const authorizations = [{ topic: '.*', channels: ['.*'], permissions: ['subscribe'] }]
  server.onQuery = (response, { url }) => {
    if (url.includes('secret=good')) response.end(allowAll())
    else if (url.includes('secret=reader')) response.end(allowAll({ authorizations }))
    else response.writeHead(403).end()
  }
  return { server, options: { authHttpAddresses: [server.address] } }
}

const SUB = { command: 'SUB t c' }
const PUB = { command: 'PUB t', body: 'm' }
const SECURE = { identify: { tls_v1: true } }

const ROWS: [AdviceId, Partial<NsqdOptions> | 'auth', wrong: Attempt, right: Attempt][] = [
  ['CLIENTS_DENIED.tls', TLS, SUB, { ...SUB, ...SECURE }],
  ['CLIENTS_DENIED.no_users', {}, { ...SUB, secret: 'good' }, SUB],
  ['CLIENTS_DENIED.secret', 'auth', { ...SUB, secret: 'bad' }, { ...SUB, secret: 'good' }],
  ['CLIENTS_DENIED.settings', {}, { ...SUB, identify: { msg_timeout: HOUR_MS } }, SUB],
  ['PUBLISHES_REFUSED.tls', TLS, PUB, { ...PUB, ...SECURE }],
  [
    'PUBLISHES_REFUSED.permissions',
    'auth',
    { ...PUB, secret: 'reader' },
    { ...PUB, secret: 'good' },
  ],
  ['PUBLISHES_REFUSED.invalid', { maxMsgSize: 5 }, { ...PUB, body: 'much too long' }, PUB],
]

for (const [id, options, wrong, right] of ROWS) {
  testAdvice(id, async (follow, t) => {
    const nsqd = await runNsqd(t, options === 'auth' ? (await authOptions(t)).options : options)
    assert.equal(await attempt(nsqd, wrong), false)
    await follow(lookAt(nsqd), async () => {
      skipAnHour(t, nsqd)
      assert.ok(await attempt(nsqd, right))
    })
  })
}

testAdvice('CLIENTS_DENIED.handshake', async (follow, t) => {
  const nsqd = await runNsqd(t, TLS)
  const client = await UpgradingClient.open(nsqd.tcpAddress)
  await client.identify({ tls_v1: true })
  client.raw.write('not a handshake\n')
  client.raw.resume()
  await client.ended()
  await follow(lookAt(nsqd), async () => {
    skipAnHour(t, nsqd)
    assert.ok(await attempt(nsqd, { ...SUB, ...SECURE }))
  })
})

for (const [id, wanted] of [
  ['CLIENTS_DENIED.subscription', SUB],
  ['PUBLISHES_REFUSED.no_topic', PUB],
] as const) {
  testAdvice(id, async (follow, t) => {
    const nsqd = await runNsqd(t, { autoCreateTopics: false })
    assert.equal(await attempt(nsqd, wanted), false)
    await follow(lookAt(nsqd), async () => {
      await post(nsqd, '/topic/create?topic=t')
      skipAnHour(t, nsqd)
      assert.ok(await attempt(nsqd, wanted))
    })
  })
}

testAdvice('PUBLISHES_REFUSED.max_depth', async (follow, t) => {
  const nsqd = await runNsqd(t, { topics: [{ match: 't', max_depth: 1 }] })
  assert.deepEqual([await attempt(nsqd, PUB), await attempt(nsqd, PUB)], [true, false])
  await follow(lookAt(nsqd), async () => {
    nsqd.broker.find('t')!.changeSettings({ max_depth: 10 })
    skipAnHour(t, nsqd)
    assert.ok(await attempt(nsqd, PUB))
  })
})

testAdvice('PUBLISHES_REFUSED.stopping', async (follow, t) => {
  const [nsqd, other] = [await runNsqd(t), await runNsqd(t)]
  await attempt(nsqd, PUB)
  nsqd.drain()
  assert.equal(await attempt(nsqd, PUB), false)
  await follow(lookAt(nsqd), async () => {
    skipAnHour(t, nsqd)
    assert.ok(await attempt(other, PUB))
  })
})

for (const id of ['PUBLISHES_REFUSED.login', 'AUTH_UNAVAILABLE.servers'] as const) {
  testAdvice(id, async (follow, t) => {
    const { server, options } = await authOptions(t)
    const nsqd = await runNsqd(t, { ...options, httpAuth: false })
    const working = server.onQuery
    server.onQuery = (response) => response.end(allowAll({ ttl: 1 }))
    const { client } = await UpgradingClient.identified(nsqd.tcpAddress, {})
    t.after(() => client.close())
    client.command('AUTH', 'good')
    await client.next()
    server.onQuery = (response) => response.writeHead(500).end()
    // The grant has expired by then.
    skipAnHour(t, nsqd)
    client.command('PUB t', 'm')
    assert.match((await client.next()).text, /^E_AUTH_FAILED/)
    await follow(lookAt(nsqd), async () => {
      server.onQuery = working
      if (id.startsWith('PUBLISHES')) skipAnHour(t, nsqd)
      assert.ok(await attempt(nsqd, { ...PUB, secret: 'good' }))
    })
  })
}

testAdvice('MESSAGES_LOST.restore', async (follow, t) => {
  const dataPath = await temporaryFolder(t)
  mkdirSync(path.join(dataPath, '.restoring/topics'), { recursive: true })
  const nsqd = await runNsqd(t, { dataPath })
  await follow(lookAt(nsqd), ({ facts }) => {
    assert.equal(path.basename(facts['folder']!), '.restoring')
    rmSync(facts['folder']!, { recursive: true })
  })
})

testAdvice('CLIENTS_DENIED.descriptors', async (follow, t) => {
  const nsqd = await runNsqd(t)
  const { broker, options, flow } = nsqd
  const logger = silentLogger()
  const listen = async (tcp: number) => {
    const listeners = new Listeners({
      options,
      logger,
      clock: broker.clock,
      tls: undefined,
      descriptors: { segmentFiles: 1, maxSegmentFiles: 1, http: 1, tcp },
      openFiles: { setLimit: () => {} },
      memory: new ConnectionMemory(2 ** 20),
      sessions: sessionsFor(broker, { options, logger }),
      refusals: flow.refusals,
      httpConsumers: { size: 0 },
    })
    await listeners.open([])
    return listeners
  }
  const servesTwo = async (limit: number): Promise<boolean> => {
    const listeners = await listen(limit)
    const tcpAddress = listeners.tcp!.address
    const { client } = await UpgradingClient.identified(tcpAddress, {})
    const isServed = await attempt({ tcpAddress }, SUB)
    client.close()
    await listeners.close(Promise.resolve())
    return isServed
  }
  assert.equal(await servesTwo(1), false)
  await follow(lookAt(nsqd), async ({ level, cause }) => {
    assert.equal(level, 'error')
    assert.match(cause, /turned away 1 connection.*file descriptors allows only 1 /)
    skipAnHour(t, nsqd)
    assert.ok(await servesTwo(2))
  })
})
