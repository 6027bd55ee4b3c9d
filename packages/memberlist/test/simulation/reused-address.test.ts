import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { JoinResult } from '../../src/core/streams/joiner.ts'
import { Cluster } from './cluster.ts'
import type { SimulatedMember } from './simulated-member.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND

/** Three members that joined the first, of which the one at `index` is killed. */
function clusterWithout(index: number): { cluster: Cluster; addr: Buffer } {
  const cluster = new Cluster({ seed: 7, size: 3, settings: { rejoinIntervalMs: 30 * SECOND } })
  cluster.joinAll()
  cluster.time.pass(10 * SECOND)
  const victim = cluster.members[index]!
  victim.kill()
  return { cluster, addr: victim.core.self.addr }
}

function clustersSeenBy(member: SimulatedMember): string[] {
  const names = [member.name, ...member.events.map(({ name }) => name)]
  return [...new Set(names.map((name) => name.split('-')[0]!))]
}

for (const afterMs of [0, 15 * SECOND, 75 * SECOND, 10 * MINUTE]) {
  for (const [role, index, strangers] of [
    ['member', 2, 1],
    ['member', 2, 2],
    ['seed', 0, 2],
  ] as const) {
    void test(`${strangers} of another cluster stay apart at the address of a ${role} that died ${afterMs} ms ago`, () => {
      const { cluster, addr } = clusterWithout(index)
      cluster.time.pass(afterMs)
      const staging = cluster.start({ name: 'staging-1', addr })
      if (strangers === 2) cluster.join(cluster.start({ name: 'staging-2' }), staging)
      // Creates an update to gossip while the dead member is still a target.
      if (afterMs > 0) cluster.join(cluster.start(), cluster.members[1])
      cluster.time.pass(5 * MINUTE)
      for (const member of cluster.running)
        assert.equal(clustersSeenBy(member).length, 1, member.name)
      assert.equal(staging.sees().length, strangers)
      const isReported = cluster.members[1]!.warnings.some((text) => text.includes('not rejoining'))
      assert.equal(isReported, role === 'seed')
    })
  }
}

void test('a seed that restarts alone under a new name is rejoined', () => {
  const { cluster, addr } = clusterWithout(0)
  cluster.time.pass(5 * MINUTE)
  cluster.start({ addr })
  cluster.waitForAll(35 * SECOND)
})

void test('a member that restarts under its name, and has no seed, is rejoined', () => {
  const { cluster, addr } = clusterWithout(2)
  cluster.time.pass(5 * MINUTE)
  cluster.start({ name: 'node-3', addr, firstIncarnation: 1_000 })
  cluster.waitForAll(35 * SECOND)
})

void test("joining with a dead member's name succeeds exactly if the others release it", () => {
  for (const deadNodeReclaimMs of [0, SECOND]) {
    const cluster = new Cluster({ seed: 3, size: 3, timing: { deadNodeReclaimMs } })
    cluster.joinAll()
    cluster.members[2]!.kill()
    cluster.time.pass(15 * SECOND)
    let result: JoinResult | undefined
    const moved = cluster.start({ name: 'node-3', firstIncarnation: 1_000 })
    moved.core.join(['10.0.0.1'], (joined) => (result = joined))
    cluster.time.pass(SECOND)
    const isReleased = deadNodeReclaimMs > 0
    assert.equal(cluster.members[0]!.sees().includes('node-3'), isReleased)
    assert.equal(result?.contacted, Number(isReleased))
  }
})

void test('another cluster stays apart if it takes the address between the two connections of a rejoin', () => {
  const cluster = new Cluster({ seed: 7, size: 2, settings: { rejoinIntervalMs: 30 * SECOND } })
  cluster.joinAll()
  const [seed, member] = cluster.members as [SimulatedMember, SimulatedMember]
  const { addr } = seed.core.self
  seed.kill()
  cluster.time.pass(5 * MINUTE)
  const restarted = cluster.start({ addr })
  let staging: SimulatedMember | undefined
  const connect = cluster.network.connect.bind(cluster.network)
  cluster.network.connect = (from, to, listener) => {
    if (staging === undefined && restarted.core.counters.streamBytesOut > 0 && hasRead()) {
      restarted.kill()
      staging = cluster.start({ name: 'staging-1', addr })
    }
    return connect(from, to, listener)
  }
  const bytesBefore = member.core.counters.streamBytesIn
  const hasRead = (): boolean => member.core.counters.streamBytesIn > bytesBefore
  assert.ok(cluster.time.passUntil(MINUTE, () => staging !== undefined, 10))
  cluster.time.pass(SECOND)
  assert.ok(staging!.core.counters.streamBytesIn > 0)
  assert.deepEqual([clustersSeenBy(member), clustersSeenBy(staging!)], [['node'], ['staging']])
})

void test('a periodic sync does not merge with a node that only has the name of a member', () => {
  const timing = { probeIntervalMs: 0, pushPullIntervalMs: SECOND }
  const cluster = new Cluster({ seed: 7, size: 3, timing })
  cluster.joinAll()
  cluster.time.pass(MINUTE)
  const victim = cluster.members[2]!
  victim.kill()
  const stranger = cluster.start({ name: 'node-2', addr: victim.core.self.addr })
  cluster.time.pass(MINUTE)
  assert.ok(stranger.core.counters.streamBytesIn > 0)
  assert.deepEqual(stranger.sees(), ['node-2'])
})
