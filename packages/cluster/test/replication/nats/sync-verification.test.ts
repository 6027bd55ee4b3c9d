import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'

import { monitorUrl } from '../../../src/replication/nats/health/monitor.ts'
import { ServerChecks } from '../../../src/replication/nats/health/server-checks.ts'
import { SyncRecord } from '../../../src/replication/nats/health/sync-record.ts'
import { parseNatsAddress } from '../../../src/replication/nats/nats-server.ts'
import { emptyDisk } from '../disks.ts'

const ALL = ['a', 'b', 'c']

type State = 'synced' | 'unsynced' | 'down' | 'without monitor'

async function answer<T>(isSilent: boolean, value: T): Promise<T> {
  if (isSilent) throw new Error('refused')
  return value
}

/** @param addresses the servers in `--replicate-to`. Server a leads. */
function setUp(states: Record<string, State>, addresses = ALL) {
  const files = emptyDisk()
  const recordFor = (names = addresses) => new SyncRecord(files, '/data', names, SILENT_LOGGER)
  const isHidden = (name: string): boolean => !states[name]!.endsWith('synced')
  const checks = new ServerChecks({
    addresses: addresses.map((host) => parseNatsAddress(host)!),
    monitors: ALL.map((host) => monitorUrl(`${host}:8222`)),
    domain: '',
    logger: SILENT_LOGGER,
    syncRecord: recordFor(),
    now: () => 0,
    readGreeting: ({ host }) =>
      answer(states[host] === 'down', { server_name: host, version: '2.15.3', max_payload: 1 }),
    readIsCurrent: async () => true,
    readMetaCluster: ({ hostname }) =>
      answer(isHidden(hostname), {
        leader: 'a',
        cluster_size: Object.keys(states).length,
        replicas: Object.keys(states)
          .filter((name) => name !== hostname)
          .map((name) => ({ name, peer: name, active: 1, offline: states[name] === 'down' })),
      }),
    readMonitor: ({ hostname: name }) =>
      answer(isHidden(name), {
        name,
        version: '2.15.3',
        isSynced: states[name] === 'synced',
        limitBytes: undefined,
        usedBytes: undefined,
        certificateEndMs: undefined,
      }),
  })
  return { checks, recordFor }
}

test('servers that all sync are verified, and that is remembered for the same addresses', async () => {
  const { checks, recordFor } = setUp({ a: 'synced', b: 'synced', c: 'synced' })
  assert.equal(recordFor().isVerified, false)
  assert.equal(await checks.verifySyncing(), undefined)
  assert.equal(recordFor().isVerified, true)
  assert.equal(recordFor(['x', 'y', 'z']).isVerified, false)
})

test('a server that is down delays nothing, but the result is not remembered', async () => {
  const { checks, recordFor } = setUp({ a: 'synced', b: 'synced', c: 'down' })
  assert.equal(await checks.verifySyncing(), undefined)
  assert.equal(recordFor().isVerified, false)
})

test('a running server whose monitoring port is silent is not verified', async () => {
  const states = { a: 'synced', b: 'synced', c: 'without monitor' } as const
  assert.match((await setUp(states).checks.verifySyncing())!, /on c \(http:\/\/c:8222: refused\)/)
  // Behind one address, only the list of members shows that it runs.
  assert.match((await setUp(states, ['a']).checks.verifySyncing())!, /on every NATS server/)
})

test('a member that no flag names is not verified, and neither is a lone server', async () => {
  const larger = setUp({ a: 'synced', b: 'synced', c: 'synced', d: 'synced' })
  assert.match((await larger.checks.verifySyncing())!, /--replicate-monitor names all servers/)
  const lone = setUp({ a: 'synced', b: 'down', c: 'down' })
  assert.match((await lone.checks.verifySyncing())!, /cannot verify/)
})

test('only a server that says that it does not sync stops publishes, and revokes the record', async () => {
  const states: Record<string, State> = { a: 'synced', b: 'synced', c: 'synced' }
  const { checks, recordFor } = setUp(states)
  await checks.verifySyncing()
  const after = async (state: State) => {
    states['c'] = state
    await checks.poll()
    return [checks.refusal !== undefined, recordFor().isVerified]
  }
  assert.deepEqual(await after('without monitor'), [false, true])
  assert.deepEqual(await after('unsynced'), [true, false])
  await assert.rejects(checks.verifySyncing(), /c:8222 does not sync/)
  assert.deepEqual(await after('synced'), [false, false])
})
