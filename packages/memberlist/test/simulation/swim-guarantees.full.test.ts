// Checks the claims of the SWIM and Lifeguard papers in simulated clusters.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Members } from '../../src/core/members/members.ts'
import { MemberRecord } from '../../src/core/members/member.ts'
import { LOOPBACK, VERSIONS } from '../support/vectors.ts'
import { Cluster } from './cluster.ts'
import { countFalsePositives, PLAIN_SWIM } from './lifeguard.ts'

const SECOND = 1_000

void test('every member is probed at least once in 2n-1 intervals', () => {
  const cluster = new Cluster({ seed: 1, size: 0 })
  const members = new Members(() => cluster.network.random.next())
  const size = 20
  const last = new Map<string, number>()
  for (let i = 0; i < size; i++) {
    const name = `n${i}`
    const alive = {
      addr: LOOPBACK,
      incarnation: 1,
      meta: LOOPBACK,
      node: name,
      port: i,
      vsn: VERSIONS,
    }
    const record = new MemberRecord(alive, '127.0.0.1', 0)
    record.state = 'alive'
    members.add(record)
    last.set(name, 0)
  }
  let longest = 0
  for (let turn = 1; turn <= 10_000; turn++) {
    const { name } = members.nextToProbe(() => false)!
    longest = Math.max(longest, turn - last.get(name)!)
    last.set(name, turn)
  }
  assert.ok(longest > size && longest <= 2 * size - 1, `${longest}`)
})

void test('the time to first detection does not grow with the cluster', () => {
  for (const size of [8, 32]) {
    const cluster = new Cluster({ seed: size, size })
    cluster.joinAll(60 * SECOND)
    let sumMs = 0
    const deaths = 25
    for (let i = 0; i < deaths; i++) {
      const victim = cluster.members[i % size]!
      cluster.network.isOpen = (from, to) => from !== victim && to !== victim
      const partitionedAtMs = cluster.time.now
      const isSuspected = (): boolean =>
        cluster.members.some(({ core }) => core.members.get(victim.name)!.state === 'suspect')
      assert.ok(cluster.time.advanceUntil(isSuspected, 60 * SECOND))
      // A probe takes a whole interval to fail.
      sumMs += cluster.time.now - partitionedAtMs - SECOND
      cluster.network.isOpen = () => true
      cluster.waitForAll(60 * SECOND)
      cluster.time.advance(cluster.network.random.below(10 * SECOND))
    }
    const meanMs = sumMs / deaths
    assert.ok(meanMs <= 1.1 * 1.58 * SECOND, `${size} members: ${meanMs} ms`)
  }
})

void test("an idle member's packet rate does not grow with the cluster", () => {
  for (const size of [5, 60]) {
    const timing = { pushPullIntervalMs: 0 }
    const cluster = new Cluster({ seed: size, size, timing })
    // Without push/pull nothing repairs a missed rumour, so each member joins twice: the second time it gets the full list.
    for (const member of cluster.members.slice(1)) cluster.join(member)
    cluster.time.advance(10 * SECOND)
    cluster.joinAll(60 * SECOND)
    cluster.time.advance(60 * SECOND)
    const before = cluster.members.map(({ core }) => core.counters.packetsOut)
    cluster.time.advance(200 * SECOND)
    const rates = cluster.members.map(
      ({ core }, i) => (core.counters.packetsOut - before[i]!) / 200,
    )
    // One ping and, on average, one ack.
    const mean = rates.reduce((sum, rate) => sum + rate, 0) / size
    assert.ok(Math.abs(mean - 2) < 0.1, `${size} members: ${mean} packets/s`)
    assert.ok(Math.max(...rates) < 2.5, `${Math.max(...rates)}`)
  }
})

void test('slow members cause fifty times fewer false positives than with plain SWIM', () => {
  const slowness = {
    size: 24,
    slow: 3,
    stuckMs: 16 * SECOND,
    freeMs: SECOND,
    durationMs: 60 * SECOND,
  }
  const count = (timing: object): number =>
    [1, 2].reduce(
      (sum, seed) => sum + countFalsePositives({ ...slowness, seed, timing }).atHealthy,
      0,
    )
  const plain = count(PLAIN_SWIM)
  const withLifeguard = count({})
  assert.ok(plain >= 100, `${plain}`)
  assert.ok(withLifeguard <= plain / 50, `${withLifeguard} of ${plain}`)
})
