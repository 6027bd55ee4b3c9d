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

function poll(health: ReplicaHealth, ...peers: readonly Partial<PeerInfo>[]): unknown {
  const replicas = peers.map((peer, i) => ({ name: `n${i}`, current: true, active: 1e6, ...peer }))
  health.update(new Map([['stream', { replicas } as ClusterInfo]]), [])
  return health.of('stream')
}

void test('a replica counts as unavailable after two polls: offline, silent, far behind or removed', () => {
  const whole = { available: 3, unavailable: [] }
  const lost = [
    { offline: true },
    { active: 9e9 },
    { current: false, active: 0 },
    { current: false, lag: 5_000 },
  ]
  for (const peer of lost) {
    const health = new ReplicaHealth()
    assert.deepEqual(poll(health, {}, { current: false, lag: 2 }), whole)
    assert.deepEqual(poll(health, {}, peer), whole)
    assert.deepEqual(poll(health, {}, peer), { available: 2, unavailable: ['n1'] })
    assert.deepEqual(poll(health, {}), { available: 2, unavailable: [] })
    assert.deepEqual(poll(health, {}, {}), whole)
    health.update(new Map(), [])
    assert.equal(health.of('stream'), undefined)
  }
})
