import assert from 'node:assert/strict'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker/testing'

import { FEATURES, Peers } from '../../../src/partitions/peers/peers.ts'

const OLDER = FEATURES.filter((name) => name !== 'durability')

function statusOf(id: string, address: string, upMs: number, features: readonly string[]) {
  const idle = { catalog: 0, isAvailable: true, isMoving: false, shards: [] }
  return { id, address, upMs, features, intervalMs: 1_000, startedAt: 0, wallMs: 0, ...idle }
}

test('an upgraded node lacks no feature, although the announcement of its last process has not expired', () => {
  const clock = new ManualClock()
  let hear!: (body: Uint8Array) => void
  const bus = { subscribe: (_: string, listener: typeof hear) => (hear = listener), publish() {} }
  const announce = (...args: Parameters<typeof statusOf>) =>
    hear(Buffer.from(JSON.stringify(statusOf(...args))))
  const peers = new Peers(bus as never, clock, () => statusOf('self', 'a', 0, FEATURES))
  peers.start()
  announce('old', 'b', 60_000, OLDER)
  clock.advance(1_000)
  announce('elsewhere', 'c', 500, FEATURES)
  announce('concurrent', 'b', 5_000, FEATURES)
  assert.deepEqual(peers.lacking('durability'), ['b'])
  announce('upgraded', 'b', 500, FEATURES)
  assert.deepEqual(peers.lacking('durability'), [])
})
