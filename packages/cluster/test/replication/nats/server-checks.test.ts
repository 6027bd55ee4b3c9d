import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'

import { monitorUrl } from '../../../src/replication/nats/health/monitor.ts'
import { ServerChecks } from '../../../src/replication/nats/health/server-checks.ts'
import { parseNatsAddress } from '../../../src/replication/nats/nats-server.ts'

/** Servers a and b, which require TLS. Only a is monitored. */
function setUp(maxProcs = 16) {
  const state = {
    isUp: true,
    isCurrent: true,
    isSynced: false,
    versionOfB: '2.15.3',
    nowMs: 0,
    greetings: 0,
  }
  const errors: string[] = []
  const warnings: string[] = []
  const respond = <T>(response: T) =>
    state.isUp ? Promise.resolve(response) : Promise.reject(new Error('refused'))
  const checks = new ServerChecks({
    addresses: ['a', 'b'].map((host) => parseNatsAddress(host)!),
    monitors: [monitorUrl('a:8222')],
    domain: '',
    logger: {
      ...SILENT_LOGGER,
      error: (line: string) => void errors.push(line),
      warn: (line: string) => void warnings.push(line),
    },
    now: () => state.nowMs,
    readGreeting: ({ host }) => {
      state.greetings += 1
      const version = host === 'b' ? state.versionOfB : '2.15.3'
      return respond({ server_name: host, version, max_payload: 1, tls_required: true })
    },
    readIsCurrent: () => respond(state.isCurrent),
    readMetaCluster: () => respond(undefined),
    readMonitor: () =>
      respond({
        name: 'a',
        version: '2.15.3',
        isSynced: state.isSynced,
        limitBytes: 100,
        usedBytes: 30,
        certificateEndMs: undefined,
        maxProcs,
      }),
  })
  return { state, errors, warnings, checks }
}

test('a server that does not sync is refused at startup', async () => {
  await assert.rejects(setUp().checks.checkAtStartup(), /http:\/\/a:8222 does not sync/)
})

test('servers that start later are checked, and each problem is logged once', async () => {
  const { state, errors, checks } = setUp()
  state.isUp = false
  await checks.checkAtStartup()
  assert.deepEqual([checks.isSynced, checks.errors], [undefined, ['http://a:8222: refused']])

  Object.assign(state, { isUp: true, versionOfB: '2.10.1' })
  await checks.poll()
  checks.logChanges()
  checks.logChanges()
  state.nowMs = 7
  assert.deepEqual(checks.snapshots(['c']), [
    {
      name: 'a',
      age_ms: 7,
      version: '2.15.3',
      synced: false,
      storage_limit_bytes: 100,
      storage_free_bytes: 70,
    },
    { name: 'b', age_ms: 7, version: '2.10.1', required_version: '2.15.3' },
    { name: 'c' },
  ])
  assert.deepEqual([checks.isSynced, errors.length], [false, 2])

  Object.assign(state, { isSynced: true, versionOfB: '2.16.0' })
  await checks.poll()
  assert.deepEqual([checks.isSynced, checks.snapshots([])[1]!.version], [true, '2.16.0'])

  state.isUp = false
  await checks.poll()
  assert.deepEqual([checks.isSynced, checks.snapshots([])[0]!.synced], [undefined, undefined])
})

test('a greeting is read again after its server was unavailable, and not at every poll', async () => {
  const { state, checks } = setUp()
  await checks.poll()
  state.nowMs = 60_000
  checks.forget('b')
  await checks.poll()
  assert.equal(state.greetings, 3)
})

for (const [maxProcs, streams, expected] of [
  [2, 8, 0],
  [2, 9, 1],
  [16, 100, 0],
] as const) {
  test(`GOMAXPROCS=${maxProcs} with ${streams} streams is logged ${expected} times`, async () => {
    const { warnings, checks } = setUp(maxProcs)
    await checks.poll()
    checks.logChanges(streams)
    checks.logChanges(streams + expected)
    assert.equal(warnings.filter((line) => / a .* set GOMAXPROCS=16/.test(line)).length, expected)
  })
}

test('a monitored server is unready unless it says that it is current', async () => {
  const { state, checks } = setUp()
  await checks.poll()
  assert.deepEqual(await checks.unreadyServers(), [])
  state.isCurrent = false
  assert.deepEqual(await checks.unreadyServers(), ['a'])
  state.isUp = false
  assert.deepEqual(await checks.unreadyServers(), ['a'])
  await checks.poll()
  assert.deepEqual(await checks.unreadyServers(), [], 'it is now reported as not checked')
  state.isUp = true
  assert.deepEqual(await checks.unreadyServers(), ['a:8222'])
})
