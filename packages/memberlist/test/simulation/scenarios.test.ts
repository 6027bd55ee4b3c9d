import assert from 'node:assert/strict'
import { test } from 'node:test'

import { local } from '../../src/presets.ts'
import { Cluster } from './cluster.ts'

const SECOND = 1_000
const MINUTE = 60 * SECOND

void test('a partition heals, however long it lasted', () => {
  for (const partitionMs of [10 * SECOND, MINUTE, 10 * MINUTE]) {
    const cluster = new Cluster({
      seed: partitionMs,
      size: 6,
      timing: local(),
      settings: { rejoinIntervalMs: 30 * SECOND },
    })
    cluster.joinAll()
    const half = new Set(cluster.members.slice(0, 3))
    cluster.network.isOpen = (from, to) => half.has(from) === half.has(to)
    cluster.time.advance(partitionMs)
    const isCutOff = cluster.members.every((member) => member.sees().length === 3)
    assert.equal(isCutOff, partitionMs >= MINUTE)
    cluster.network.isOpen = () => true
    cluster.waitForAll(32 * SECOND)
  }
})

void test('without rejoin, a partition that outlasts gossipToTheDeadMs never heals, as in Go', () => {
  const cluster = new Cluster({ seed: 5, size: 4, timing: local() })
  cluster.joinAll()
  const [first, second] = cluster.members
  cluster.network.isOpen = (from, to) =>
    [first, second].includes(from) === [first, second].includes(to)
  cluster.time.advance(2 * MINUTE)
  cluster.network.isOpen = () => true
  cluster.time.advance(10 * MINUTE)
  assert.ok(cluster.members.every((member) => member.sees().length === 2))
  cluster.join(cluster.members[3]!)
  cluster.waitForAll(20 * SECOND)
})

void test('indirect pings keep a member alive that one peer cannot reach', () => {
  const cluster = new Cluster({ seed: 6, size: 5, timing: { tcpPings: false } })
  cluster.joinAll()
  const [a, b] = cluster.members
  cluster.network.isOpen = (from, to) => !(from === a && to === b)
  cluster.time.advance(10 * MINUTE)
  assert.equal(
    cluster.members.reduce((sum, member) => sum + member.count('leave'), 0),
    0,
  )
})

void test('a member that is reachable only over TCP stays alive, with a warning', () => {
  const cluster = new Cluster({ seed: 7, size: 3 })
  cluster.joinAll()
  const [deaf, ...others] = cluster.members
  cluster.network.isOpen = (_from, to, way) => way === 'stream' || to !== deaf
  cluster.time.advance(5 * MINUTE)
  assert.equal(
    others.reduce((sum, member) => sum + member.count('leave'), 0),
    0,
  )
  assert.ok(others[0]!.warnings.some((text) => text.startsWith('UDP_BLOCKED node-1 responds')))
})

void test("a three-second stall causes no deaths, and raises only the stalled member's health score", () => {
  for (const stallMs of [SECOND, 3 * SECOND]) {
    const cluster = new Cluster({ seed: stallMs, size: 5 })
    cluster.joinAll()
    const [slow, ...others] = cluster.members
    for (let i = 0; i < 10; i++) {
      slow!.stall(stallMs)
      cluster.time.advance(stallMs)
      if (stallMs > SECOND) assert.ok(slow!.core.healthScore > 0)
      cluster.time.advance(20 * SECOND)
    }
    assert.equal(
      cluster.members.reduce((sum, member) => sum + member.count('leave'), 0),
      0,
    )
    assert.ok(others.every(({ core }) => core.healthScore === 0))
  }
})

void test('acks lost during a stall do not count as failed probes', () => {
  const cluster = new Cluster({ seed: 16, size: 5 })
  cluster.joinAll()
  // A probe is in flight a third of the time.
  cluster.network.conditions = { ...cluster.network.conditions, minDelayMs: 150, maxDelayMs: 200 }
  const [slow] = cluster.members
  for (let i = 0; i < 30; i++) {
    slow!.stall(2_500, true)
    cluster.time.advance(10 * SECOND + 37 * i)
  }
  assert.equal(slow!.core.counters.failedProbes, 0)
})

void test('a partition heals even if the seed is dead', () => {
  for (const partitionMs of [30 * SECOND, 10 * MINUTE]) {
    const settings = { rejoinIntervalMs: 30 * SECOND }
    const cluster = new Cluster({ seed: partitionMs, size: 5, timing: local(), settings })
    cluster.joinAll()
    cluster.members[0]!.kill()
    cluster.waitForAll(30 * SECOND)
    const half = new Set(cluster.members.slice(1, 3))
    cluster.network.isOpen = (from, to) => half.has(from) === half.has(to)
    cluster.time.advance(partitionMs)
    assert.ok(cluster.running.every((member) => member.sees().length === 2))
    cluster.network.isOpen = () => true
    // The dead seed is among those that are tried.
    cluster.waitForAll(62 * SECOND)
  }
})

void test('a seed that left and starts again is found by the others', () => {
  const settings = { rejoinIntervalMs: 30 * SECOND }
  const cluster = new Cluster({ seed: 17, size: 4, settings })
  cluster.joinAll()
  const [seed] = cluster.members
  const { name, endpoint, core } = seed!
  core.leave(() => {})
  cluster.time.advance(2 * SECOND)
  seed!.kill()
  cluster.start({ name, addr: core.self.addr, port: endpoint.port })
  cluster.waitForAll(32 * SECOND)
})

void test('after a long stall, a member declares no one dead and rejoins quickly', () => {
  const cluster = new Cluster({ seed: 8, size: 5 })
  cluster.joinAll()
  const [slow, ...others] = cluster.members
  slow!.stall(15 * SECOND)
  cluster.time.advance(15 * SECOND)
  assert.ok(others.every((member) => member.count('leave') === 1))
  cluster.waitForAll(2 * SECOND)
  cluster.time.advance(MINUTE)
  assert.equal(slow!.count('leave'), 0)
})

void test('a graceful leave is distinguished from a failure', () => {
  const cluster = new Cluster({ seed: 9, size: 5 })
  cluster.joinAll()
  const [leaver] = cluster.members
  let isAnnounced = false
  leaver!.core.leave(() => (isAnnounced = true))
  assert.ok(cluster.time.advanceUntil(() => isAnnounced, 2 * SECOND))
  leaver!.kill()
  cluster.waitForAll(100)
  for (const { events } of cluster.running) {
    assert.deepEqual(
      events.filter(({ what }) => what === 'leave').map(({ reason }) => reason),
      ['left'],
    )
  }
})

void test('a full queue does not keep a member from leaving', () => {
  const cluster = new Cluster({ seed: 10, size: 5 })
  cluster.joinAll()
  const [leaver] = cluster.members
  for (let i = 0; i < 5_000; i++) leaver!.core.broadcast(Buffer.alloc(1_000, i), '')
  let isAnnounced = false
  leaver!.core.leave(() => (isAnnounced = true))
  assert.ok(cluster.time.advanceUntil(() => isAnnounced, 5 * SECOND))
  leaver!.kill()
  cluster.waitForAll(100)
})

void test('a name that is taken is refused, until its owner leaves', () => {
  const cluster = new Cluster({ seed: 11, size: 3 })
  cluster.joinAll()
  const [first, second] = cluster.members
  const impostor = cluster.start({ name: second!.name })
  cluster.join(impostor)
  cluster.time.advance(5 * SECOND)
  assert.ok(first!.count('conflict') > 0)
  assert.equal(first!.core.members.get(second!.name)!.address, second!.endpoint.address)
  second!.core.leave(() => {})
  cluster.time.advance(2 * SECOND)
  second!.kill()
  cluster.join(impostor)
  cluster.waitForAll(5 * SECOND)
  assert.equal(first!.core.members.get(second!.name)!.address, impostor.endpoint.address)
})

void test("a dead member's name can be used at another address after deadNodeReclaimMs", () => {
  const timing = { deadNodeReclaimMs: 10 * SECOND }
  const cluster = new Cluster({ seed: 12, size: 4, timing })
  cluster.joinAll()
  const [first, , victim] = cluster.members
  victim!.kill()
  cluster.waitForAll(10 * SECOND)
  const successor = cluster.start({ name: victim!.name })
  cluster.join(successor)
  cluster.time.advance(2 * SECOND)
  assert.ok(first!.core.members.get(successor.name)!.isGone)
  cluster.time.advance(10 * SECOND)
  cluster.join(successor)
  cluster.waitForAll(5 * SECOND)
})

void test('a quick restart causes no leave event, and its new metadata is seen', () => {
  const cluster = new Cluster({ seed: 13, size: 4 })
  cluster.joinAll()
  const [first, , killed] = cluster.members
  const { name, endpoint, core } = killed!
  killed!.kill()
  const again = cluster.start({ name, addr: core.self.addr, port: endpoint.port, meta: 'new' })
  cluster.join(again)
  cluster.waitForAll(5 * SECOND)
  cluster.time.advance(MINUTE)
  assert.equal(first!.count('leave'), 0)
  assert.equal(first!.count('update'), 1)
  assert.equal(first!.core.members.get(name)!.meta.toString(), 'new')
})

void test('a member with an incompatible application version cannot join', () => {
  const cluster = new Cluster({ seed: 14, size: 3, settings: { applicationVersion: [1, 2, 2] } })
  cluster.joinAll()
  const stranger = cluster.start({ applicationVersion: [3, 3, 3] })
  const result: string[] = []
  stranger.core.join(['10.0.0.1'], ({ failed }) => {
    result.push(...failed.map(({ error }) => error.message))
  })
  cluster.time.advance(5 * SECOND)
  assert.match(result[0]!, /node-. uses application version ., which not all members support/)
  assert.equal(cluster.members[0]!.sees().length, 3)
  assert.ok(
    cluster.members[0]!.warnings.some((text) => text.startsWith('REFUSED member list from')),
  )
})

void test('the application can reject members and merges', () => {
  const cluster = new Cluster({ seed: 15, size: 3 })
  const [first, second, third] = cluster.members
  first!.accepts = ({ name }) => name !== 'node-2'
  cluster.join(second!)
  cluster.time.advance(SECOND)
  assert.deepEqual(first!.sees(), ['node-1'])
  third!.acceptsMerge = (members) => members.length > 2
  const refusals: string[] = []
  third!.core.join(['10.0.0.1'], ({ failed }) => {
    refusals.push(...failed.map(({ error }) => error.message))
  })
  cluster.time.advance(50)
  assert.deepEqual(refusals, ['cannot join 10.0.0.1:7946: the application rejected the merge'])
})
