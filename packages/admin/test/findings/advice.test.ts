// Follows the advice for faults that the simulated cluster cannot produce. They are staged in what
// the nodes report, so these tests show only that a finding ends with its cause.

import assert from 'node:assert/strict'

import { clusterFindings } from '../../src/findings/index.ts'
import { queueFindings } from '../../src/findings/queues.ts'
import type { LinkOutcome } from '../../src/responses/stats/index.ts'
import { type AdviceId, testAdvice } from './advice.ts'
import { type Fault, findingsUnder, PORTS } from './faults/machines.ts'
import { report } from './support.ts'

// ---- Three machines, one of which half works ----

const CUT = { result: 'unreachable' } as const
const NATS = [...PORTS.clients, ...PORTS.routes]
const onAnt = (ports: number[], result: LinkOutcome['result']): Fault => ({
  connect: (_, to, port) => (to === 'ant' && ports.includes(port) ? { result } : undefined),
})
const between = (
  cut: (from: string, to: string, port: number) => boolean,
  outcome: LinkOutcome = CUT,
): Fault => ({
  connect: (from, to, port) => (from !== to && cut(from, to, port) ? outcome : undefined),
})

const RELAPSED = [
  { kind: 'nsqd', name: 'ant:4151', failures: 3, healthy_ms: 0, left_ms: 1 } as const,
]

const FAULTS: [AdviceId, Fault][] = [
  ['MACHINE_CUT_OFF.network', between((from, to) => [from, to].includes('ant'))],
  ['MACHINE_CUT_OFF.running', between((from, to) => from !== 'desk' && [from, to].includes('ant'))],
  ['MACHINE_CUT_OFF.several', between((_, to) => to !== 'cat')],
  ['LINK_FAULT.network', between((from, to) => [from, to].toSorted().join() === 'ant,bee')],
  ['LINK_FAULT.machine', between((from, to) => from !== 'cat' && to === 'ant')],
  [
    'NAME_UNRESOLVED.resolver',
    between((from, _, port) => from === 'ant' && port < 6000, { result: 'unresolved' }),
  ],
  ['NATS_SERVER_DOWN.refused', onAnt(NATS, 'refused')],
  ['NATS_SERVER_DOWN.rejected', onAnt(NATS, 'rejected')],
  ['NATS_SERVER_DOWN.silent', onAnt(NATS, 'silent')],
  ['NATS_SERVER_MISSING.down', onAnt(NATS, 'refused')],
  ['NATS_SERVER_SLOW.disk', { natsDiskMs: { ant: 1_500 } }],
  ['DISK_SLOW.volume', { nsqdDiskMs: { ant: 700 } }],
  ['FLAPPING.machine', { probations: { bee: RELAPSED, cat: RELAPSED } }],
  ['NODE_SLOW.machine', { slow: 'ant' }],
  ['NODE_ABSENT.dead', onAnt(PORTS.nsqd, 'refused')],
  ['GOSSIP_SPLIT.ports', between((_, to, port) => to === 'ant' && port === 7946)],
  ['UNREACHABLE.elsewhere', between((from, to) => from === 'desk' && to === 'ant')],
]

for (const [id, staged] of FAULTS) {
  testAdvice(id, async (follow) => {
    let fault = staged
    await follow(
      () => findingsUnder(fault, 'desk'),
      ({ cause, next }) => {
        assert.match(cause + next, /\bant\b/, 'it names the machine to repair')
        fault = {}
      },
    )
  })
}

// ---- One node's report, before and after the remedy ----

const replicating = (fields: object) => ({ replication: { state: 'open', ...fields } })
const nats = (server: object, streams: object[] = []) =>
  replicating({
    nats: {
      servers: [{ name: 'n1', version: '2', synced: true, ...server }],
      streams,
      streams_age_ms: 0,
    },
  })
const catalogOn = (count: number, missing: string[]) =>
  nats({}, [{ name: 'catalog', available_replicas: count, unavailable_servers: missing }])
const tested = (outcome: object) => ({
  replication: {
    ...nats({}).replication,
    diagnosis: { servers: [{ address: 'n:4222', ...outcome }] },
  },
})
const YEAR_MS = 365 * 86_400_000

const REPORTS: [AdviceId, before: object, after: object][] = [
  ['NATS_NOT_SYNCING.sync', nats({ synced: false }), nats({})],
  [
    'NO_QUORUM.third',
    replicating({ state: 'connecting', error: 'no suitable peers for placement: catalog' }),
    replicating({}),
  ],
  ['NATS_TOO_OLD.upgrade', nats({ required_version: '3' }), nats({ version: '3' })],
  [
    'NATS_ALMOST_FULL.room',
    nats({ storage_limit_bytes: 100, storage_free_bytes: 5 }),
    nats({ storage_limit_bytes: 200, storage_free_bytes: 105 }),
  ],
  ['NATS_SERVER_MISSING.behind', catalogOn(2, ['n1']), catalogOn(3, [])],
  ['NATS_SERVER_MISSING.unknown', catalogOn(1, []), catalogOn(3, [])],
  [
    'CERTIFICATE_EXPIRED.nats',
    nats({ certificate_expires_in_ms: -1 }),
    nats({ certificate_expires_in_ms: YEAR_MS }),
  ],
  ['NOT_CHECKED.monitor', nats({ synced: undefined }), nats({})],
  ['NOT_CHECKED.upgrade', { flow: undefined }, {}],
  [
    'NOT_CHECKED.free_space',
    { node: { disk_free_bytes: null } },
    { node: { disk_free_bytes: 1e12 } },
  ],
  [
    'NOT_CHECKED.connections',
    tested({ result: 'rejected', error: 'maximum connections exceeded' }),
    tested({ result: 'ok' }),
  ],
  ['LOG_FAILING.output', { node: { log_error: 'ENOSPC' } }, { node: { log_lost_line_count: 1 } }],
  [
    'NODE_ABSENT.unconfirmed',
    { gossip: { member_count: 1, absent: [{ node: 'b:4151', state: 'dead' }] } },
    { gossip: { member_count: 2 } },
  ],
]

for (const [id, before, after] of REPORTS) {
  testAdvice(id, async (follow) => {
    let stats = before
    await follow(
      () => clusterFindings([report('a:4151', { health: 'OK', ...stats })], []),
      () => (stats = after),
    )
  })
}

const nodeOf = (fingerprint: string, i: number) =>
  report(`n${i}`, { topics: [{ topic_name: 't', settings_fingerprint: fingerprint }] })

testAdvice('SETTINGS_DIFFER.unnamed', async (follow) => {
  const fingerprints = ['1', '2']
  await follow(
    () => clusterFindings(fingerprints.map(nodeOf), []),
    () => fingerprints.fill('3'),
  )
})

/** `replicated` is undefined for a node without `--replicate-to`. */
const replicatorOf = (replicated: boolean | undefined, i: number) =>
  report(`n${i}`, {
    ...(replicated !== undefined && replicating({})),
    topics: ['t', 't.c.dead'].map((name) => ({ topic_name: name, replicated })),
  })

for (const mistake of [undefined, false]) {
  testAdvice('SETTINGS_DIFFER.replicate', async (follow) => {
    const choices = [true, true, mistake]
    const look = () => clusterFindings(choices.map(replicatorOf), [])
    await follow(look, ({ level, cause }) => {
      assert.equal(level, 'warning')
      assert.match(cause, /^topic t is replicated on n0 and n1, but local on n2: /)
      assert.equal(look().filter(({ code }) => code === 'SETTINGS_DIFFER').length, 1)
      choices.fill(true)
    })
  })
}

// Only nodes without remote delivery have this finding.
const leaderOf = (count: number, partition: number) => {
  const channels = [{ channel_name: 'c', depth: 1, client_count: count }]
  const partitions = [{ partition, leader: `n${partition}`, depth: 1, channels }]
  return report(`n${partition}`, { topics: [{ topic_name: 't', partitions }] })
}

testAdvice('LEADER_WITHOUT_CONSUMER.connect', async (follow) => {
  const consumers = [1, 0]
  await follow(
    () => clusterFindings(consumers.map(leaderOf), []),
    () => consumers.fill(1),
  )
})

testAdvice('CONSUMERS_STALLED.handlers', async (follow) => {
  const channel = { name: 'c', paused: false, depth: 1, consumers: 1, isStalled: true }
  const topics = [{ name: 't', paused: false, channels: [channel] }]
  await follow(
    () => queueFindings(topics, { topicOf: () => undefined, channel: 'kept' }),
    () => (channel.isStalled = false),
  )
})
