import assert from 'node:assert/strict'
import { test } from 'node:test'

import type { JoinResult } from '../../src/core/streams/joiner.ts'
import { MessageType } from '../../src/wire/constants.ts'
import { indirectPingBody, type Ping, pingBody } from '../../src/wire/messages/bodies.ts'
import { PacketCodec } from '../../src/wire/packet.ts'
import { envelopeWith } from '../support/envelopes.ts'
import { Cluster, PORT } from './cluster.ts'
import type { SimulatedMember } from './simulated-member.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND

/** Three members that joined the first, of which the one at `index` is killed. */
function clusterWithout(index: number): { cluster: Cluster; addr: Buffer } {
  const cluster = new Cluster({ seed: 7, size: 3, settings: { rejoinIntervalMs: 30 * SECOND } })
  cluster.joinAll()
  cluster.time.advance(10 * SECOND)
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
      cluster.time.advance(afterMs)
      const staging = cluster.start({ name: 'staging-1', addr })
      if (strangers === 2) cluster.join(cluster.start({ name: 'staging-2' }), staging)
      // Creates an update to gossip while the dead member is still a target.
      if (afterMs > 0) cluster.join(cluster.start(), cluster.members[1])
      cluster.time.advance(5 * MINUTE)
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
  cluster.time.advance(5 * MINUTE)
  cluster.start({ addr })
  cluster.waitForAll(35 * SECOND)
})

void test('a member that restarts under its name, and has no seed, is rejoined', () => {
  const { cluster, addr } = clusterWithout(2)
  cluster.time.advance(5 * MINUTE)
  cluster.start({ name: 'node-3', addr, firstIncarnation: 1_000 })
  cluster.waitForAll(35 * SECOND)
})

void test("joining with a dead member's name succeeds exactly if the others release it", () => {
  for (const deadNodeReclaimMs of [0, SECOND]) {
    const cluster = new Cluster({ seed: 3, size: 3, timing: { deadNodeReclaimMs } })
    cluster.joinAll()
    cluster.members[2]!.kill()
    cluster.time.advance(15 * SECOND)
    let result: JoinResult | undefined
    const moved = cluster.start({ name: 'node-3', firstIncarnation: 1_000 })
    moved.core.join(['10.0.0.1'], (joined) => (result = joined))
    cluster.time.advance(SECOND)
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
  cluster.time.advance(5 * MINUTE)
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
  assert.ok(cluster.time.advanceUntil(() => staging !== undefined, MINUTE, 10))
  cluster.time.advance(SECOND)
  assert.ok(staging!.core.counters.streamBytesIn > 0)
  assert.deepEqual([clustersSeenBy(member), clustersSeenBy(staging!)], [['node'], ['staging']])
})

void test('a periodic sync does not merge with a node that only has the name of a member', () => {
  const timing = { probeIntervalMs: 0, pushPullIntervalMs: SECOND }
  const cluster = new Cluster({ seed: 7, size: 3, timing })
  cluster.joinAll()
  cluster.time.advance(MINUTE)
  const victim = cluster.members[2]!
  victim.kill()
  const stranger = cluster.start({ name: 'node-2', addr: victim.core.self.addr })
  cluster.time.advance(MINUTE)
  assert.ok(stranger.core.counters.streamBytesIn > 0)
  assert.deepEqual(stranger.sees(), ['node-2'])
})

/** Three members, of which the last has left or died, and a node of another cluster that has its address. */
function clusterWithStranger(state: 'left' | 'dead'): {
  cluster: Cluster
  member: SimulatedMember
  other: SimulatedMember
  gone: SimulatedMember
  staging: SimulatedMember
} {
  const cluster = new Cluster({ seed: 7, size: 3 })
  cluster.joinAll()
  const [member, other, gone] = cluster.members as [
    SimulatedMember,
    SimulatedMember,
    SimulatedMember,
  ]
  if (state === 'left') gone.core.leave(() => gone.kill())
  else gone.kill()
  const isKnown = ({ core }: SimulatedMember): boolean =>
    core.members.get(gone.name)?.state === state
  assert.ok(
    cluster.time.advanceUntil(() => gone.isDead && [member, other].every(isKnown), MINUTE, 10),
  )
  const staging = cluster.start({ name: 'staging-1', addr: gone.core.self.addr })
  return { cluster, member, other, gone, staging }
}

/** Delivers a delayed message while the receiver has an update to gossip. */
function deliverLate(message: Buffer, from: SimulatedMember, to: SimulatedMember): void {
  to.core.updateMeta(Buffer.from('changed'), () => {})
  to.receive(new PacketCodec(envelopeWith()).seal(message, false), from.endpoint)
}

function pingFields({ core, name }: SimulatedMember): Omit<Ping, 'node'> {
  return { seqNo: 1, sourceAddr: core.self.addr, sourceNode: name, sourcePort: PORT }
}

function indirectPing(from: SimulatedMember, { core, name }: SimulatedMember): Buffer {
  const target = { node: name, target: core.self.addr, port: PORT }
  return indirectPingBody.encode({ ...pingFields(from), ...target, nack: true })
}

for (const state of ['left', 'dead'] as const) {
  for (const reply of ['ack', 'relayed ack', 'nack'] as const) {
    void test(`a late ${reply} to a ${state} member does not merge the cluster that has its address`, () => {
      const { cluster, member, other, gone, staging } = clusterWithStranger(state)
      const ping = pingBody.encode({ ...pingFields(gone), node: member.name })
      if (reply === 'nack') other.stall(SECOND)
      deliverLate(reply === 'ack' ? ping : indirectPing(gone, other), gone, member)
      // The first update has been sent by the time a nack is due.
      cluster.time.after(399, () => member.core.updateMeta(Buffer.from('again'), () => {}))
      cluster.time.advance(MINUTE)
      assert.ok(staging.core.counters.packetsIn > 0)
      assert.deepEqual([clustersSeenBy(member), clustersSeenBy(staging)], [['node'], ['staging']])
    })
  }

  // Go's memberlist accepts the gossip that accompanies a ping for another member.
  void test(`direct and relayed pings to a ${state} member carry no gossip`, () => {
    const { cluster, member, other, gone, staging } = clusterWithStranger(state)
    const codec = new PacketCodec(envelopeWith())
    const packets: number[][] = []
    staging.receive = (packet) => packets.push(Array.from(codec.open(packet), ([type]) => type!))
    deliverLate(indirectPing(other, gone), other, member)
    member.core.ping(member.core.members.get(gone.name)!, () => {})
    cluster.time.advance(10)
    const pings = packets.filter((types) => types.includes(MessageType.ping))
    assert.deepEqual(pings, [[MessageType.ping], [MessageType.ping]])
  })
}

void test('another cluster stays apart at the old address of a seed that moved', () => {
  const cluster = new Cluster({ seed: 7, size: 2, settings: { rejoinIntervalMs: 30 * SECOND } })
  cluster.joinAll()
  const [seed, member] = cluster.members as [SimulatedMember, SimulatedMember]
  seed.core.leave(() => seed.kill())
  cluster.time.advance(2 * SECOND)
  cluster.join(cluster.start({ name: seed.name, firstIncarnation: 1_000 }), member)
  cluster.waitForAll(5 * SECOND)
  const staging = cluster.start({ name: 'staging-1', addr: seed.core.self.addr })
  cluster.join(cluster.start({ name: 'staging-2' }), staging)
  cluster.time.advance(5 * MINUTE)
  assert.deepEqual([clustersSeenBy(member), clustersSeenBy(staging)], [['node'], ['staging']])
  assert.ok(member.warnings.some((text) => text.includes('not rejoining')))
})
