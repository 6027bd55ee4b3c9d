import assert from 'node:assert/strict'
import { test } from 'node:test'

import { SILENT_LOGGER } from '@tsq/broker'

import type { ClusterInfo, PeerInfo } from '@nats-io/jetstream'

import { ReplicaHealth } from '../../../src/replication/nats/health/replicas.ts'
import { StreamLimit } from '../../../src/replication/nats/stream-limit.ts'

const MIB = 1024 ** 2
const GIB = 1024 ** 3

void test('publishes stop at three quarters of max_bytes, and resume a little below', () => {
  const limit = new StreamLimit(SILENT_LOGGER)
  limit.measured(47 * MIB, 64 * MIB)
  assert.equal(limit.refusal, undefined)
  limit.appended(MIB)
  assert.match(limit.refusal ?? '', /max_bytes of 64 MiB/)
  limit.measured(45 * MIB, 64 * MIB)
  assert.notEqual(limit.refusal, undefined)
  limit.measured(43 * MIB, 64 * MIB)
  assert.equal(limit.refusal, undefined)
  limit.measured(100 * GIB, -1)
  assert.equal(limit.refusal, undefined)
})

void test('backlogs may use what is left before publishes stop, and always a little', () => {
  const limit = new StreamLimit(SILENT_LOGGER)
  assert.equal(limit.spareBytes, Infinity)
  limit.measured(36 * MIB, 64 * MIB)
  assert.equal(limit.spareBytes, 12 * MIB)
  limit.measured(60 * MIB, 64 * MIB)
  assert.equal(limit.spareBytes, MIB)
})

function poll(health: ReplicaHealth, ...peers: readonly Partial<PeerInfo>[]): unknown {
  const replicas = peers.map((peer, i) => ({ name: `n${i}`, current: true, active: 1e6, ...peer }))
  health.update(
    new Map([['stream', { cluster: { replicas } as ClusterInfo, state: { last_seq: 9 } }]]),
    [],
  )
  return health.of('stream')
}

void test('a replica counts as unavailable after two polls: offline, silent, far behind or removed', () => {
  const whole = { available: 3, unavailable: [] }
  const lost = [
    { offline: true },
    { active: 9e9 },
    { current: false, active: 0 },
    { current: false, lag: 5_000 },
    { current: false, lag: 2 },
  ]
  for (const peer of lost) {
    const health = new ReplicaHealth()
    assert.deepEqual(poll(health, {}, {}), whole)
    assert.deepEqual(poll(health, {}, peer), whole)
    assert.deepEqual(poll(health, {}, peer), { available: 2, unavailable: ['n1'] })
    assert.deepEqual(poll(health, {}), { available: 2, unavailable: [] })
    assert.deepEqual(poll(health, {}, {}), whole)
    health.update(new Map(), [])
    assert.equal(health.of('stream'), undefined)
  }
})

void test('a replica of a busy stream may lack the records of the last seconds, but no older ones', () => {
  for (const [lag, available] of [
    [2, 3],
    [45, 3],
    [120, 2],
  ] as const) {
    const health = new ReplicaHealth()
    const replicas = [
      { name: 'near', current: true, active: 1 },
      { name: 'far', current: false, active: 1, lag },
    ]
    for (let second = 0; second < 30; second++) {
      const stream = {
        cluster: { replicas } as ClusterInfo,
        state: { last_seq: 500 + 10 * second },
      }
      health.update(new Map([['stream', stream]]), [], second * 1_000)
      assert.equal(health.unavailableServers.size, 0)
      if (second >= 5)
        assert.equal(health.of('stream')!.available, available, `lag ${lag} at ${second} s`)
    }
  }
})
