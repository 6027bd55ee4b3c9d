// Faults that need no network namespace. partitions/limping has the others.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { clusterStatus, type Finding } from '@tsq/admin'
import { Client, NatsCluster, until } from '@tsq/testing'

import { buildNatsServer } from '../build.ts'
import { startNsqd } from '../daemons/nsqd.ts'
import { prepareOrSkip } from '../skip.ts'

const WAIT = { timeoutMs: 120_000, everyMs: 200 }
/** Longer than a node takes to count as cut off. */
const OUTAGE_MS = 25_000
/** Longer than a node reuses the results of its tests. */
const REUSED_MS = 1_100

test('status names a frozen NATS server, and an outage of NATS turns no consumer away', async (t) => {
  const program = await prepareOrSkip(t, buildNatsServer)
  if (program === undefined) return
  await using nats = await NatsCluster.start(program)
  const start = (id: number) =>
    startNsqd({
      binary: 'ours',
      flags: [`--node-id=${id}`, `--replicate-to=${nats.urls.join()}`, '--replicate-assume-synced'],
    })
  await using first = await start(1)
  await using second = await start(2)
  const settings = JSON.stringify({ partitions: 2, order_by: 'json:/k' })
  const partition = () => first.put('/topic/settings?topic=orders', settings)
  await until('it is partitioned', async () => (await partition()).status === 200, WAIT)
  const probes = (): Promise<string[]> =>
    Promise.all([first, second].map((one) => one.get('/delivering')))
  await until('both reach all shards', async () => (await probes()).join() === 'OK,OK', WAIT)
  const problems = async (): Promise<Finding[]> => {
    const servers = { lookupds: [], nsqds: [first.httpAddress, second.httpAddress] }
    const { findings } = await clusterStatus({ servers, isWholeCluster: true, nsqdSecret: '' })
    t.diagnostic(findings.map(({ level, cause, next }) => `${level}: ${cause} ${next}`).join('\n'))
    return findings.filter(({ level }) => level === 'error' || level === 'warning')
  }
  assert.deepEqual(await problems(), [])
  using consumer = await Client.open(second.tcpAddress)
  await consumer.subscribe('orders', 'billing', 1)

  const frozen = nats.urls[0]!.replace('nats://', '')
  await sleep(REUSED_MS)
  nats.servers[0]!.pause()
  const [named] = await problems()
  assert.equal(named?.code, 'NATS_SERVER_DOWN')
  assert.ok(named.cause.startsWith(`Connections to NATS server ${frozen} open`), named.cause)

  for (const server of nats.servers) await server.kill()
  await sleep(OUTAGE_MS)
  const passing = 'OK - shards out of reach: 0, 1 - no quorum'
  assert.deepEqual(await probes(), [passing, passing])
  assert.match((await problems())[0]!.cause, /^Nothing listens at NATS server /)

  await nats.start()
  const publish = () => first.post('/pub?topic=orders', '{"k":1}')
  await until('it takes publishes', async () => (await publish()).status === 200, WAIT)
  assert.match(await second.get('/stats?format=json'), /"client_count":1/)
})
