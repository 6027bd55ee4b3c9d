import assert from 'node:assert/strict'
import { test } from 'node:test'

import { Cluster } from './cluster.ts'

void test('members that join the same seed discover each other', () => {
  const cluster = new Cluster({ seed: 1, size: 10 })
  cluster.joinAll(500)
  for (const member of cluster.members) {
    assert.equal(member.count('join'), 9)
    assert.deepEqual(member.warnings, [])
  }
})

void test('every member detects a failure once, within seconds', () => {
  const cluster = new Cluster({ seed: 2, size: 10 })
  cluster.joinAll()
  const [victim] = cluster.members.slice(4)
  victim!.kill()
  const killedAtMs = cluster.time.now
  cluster.waitForAll(8_000)
  for (const member of cluster.running) {
    const leaves = member.events.filter(({ what }) => what === 'leave')
    assert.deepEqual(
      leaves.map(({ name, reason }) => ({ name, reason })),
      [{ name: victim!.name, reason: 'dead' }],
    )
    assert.ok(leaves[0]!.atMs - killedAtMs >= 4_000)
    assert.equal(member.core.healthScore, 0)
  }
})

void test('an idle cluster emits no events in an hour', () => {
  const cluster = new Cluster({ seed: 3, size: 5 })
  cluster.joinAll()
  for (const { events } of cluster.members) events.length = 0
  cluster.time.advance(3_600_000)
  for (const { events, warnings } of cluster.members) assert.deepEqual([...events, ...warnings], [])
})
