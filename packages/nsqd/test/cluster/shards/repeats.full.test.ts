// When a planned change of leader delivers a message again that its consumer has finished.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { consumerOn, stage } from '../remote/support.ts'
import type { SimulatedNode } from '../simulation/node.ts'
import { leaderOf } from '../support.ts'

const QUORUM_TIMEOUT_MS = 15_000
const FLAGS = { msgTimeoutMs: 120_000, quorumTimeoutMs: QUORUM_TIMEOUT_MS }
const UNSAVED = /NATS has not acknowledged the last checkpoints of shard 0/

/**
 * Starts a handover. NATS loses its quorum just when the leader writes its last checkpoint, which
 * is the only one that has the FIN of message 1.
 */
async function handOverInOutage(outageMs: number, begin: (leader: SimulatedNode) => void) {
  const { cluster, leader, other, publish, pass } = await stage({}, FLAGS)
  const { timeline, nats } = cluster
  const first = consumerOn(leader)
  await publish([0])
  await pass(2_000)
  const { shards } = leader.coordinator
  const { leaseInFlight } = shards
  shards.leaseInFlight = (parts) => {
    nats.noQuorumUntilMs = timeline.now + outageMs
    leaseInFlight(parts)
  }
  first.connection.send('RDY 0\n')
  first.respond('FIN')
  begin(leader)
  assert.ok(await timeline.until(() => nats.noQuorumUntilMs > 0, 5_000, 1))
  const second = consumerOn(other, { finishes: true })
  await pass(outageMs + 20_000)
  assert.notEqual(leaderOf(cluster) ?? leader, leader)
  assert.deepEqual([first.seen(), first.errors], [['1/1'], []])
  return { repeats: second.received.length, log: leader.notes.join('\n') }
}

function drain({ broker, coordinator }: SimulatedNode): void {
  broker.isDraining = true
  // Start at once, because a regular checkpoint could save the FIN before the next poll.
  void coordinator.shards.poll([0])
}

test('a handover repeats nothing if NATS returns within the quorum timeout', async () => {
  const { repeats, log } = await handOverInOutage(9_000, drain)
  assert.equal(repeats, 0)
  assert.doesNotMatch(log, UNSAVED)
})

test('a handover that outlasts the quorum timeout warns that messages may be repeated', async () => {
  const { repeats, log } = await handOverInOutage(QUORUM_TIMEOUT_MS + 5_000, drain)
  assert.equal(repeats, 1)
  assert.match(log, UNSAVED)
})

test('a shutdown does not wait for the quorum timeout, and warns too', async () => {
  const { repeats, log } = await handOverInOutage(9_000, (leader) => void leader.stop())
  assert.equal(repeats, 1)
  assert.match(log, UNSAVED)
})
