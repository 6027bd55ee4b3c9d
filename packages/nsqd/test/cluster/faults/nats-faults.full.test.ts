// NATS fails under a topic that has no settings.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  AFTER_ELECTION,
  assertWithin,
  ELECTION_MS,
  FORWARDED_REFUSAL,
  MANDATE_MS,
  ROUND_TRIP_MS,
  shifted,
} from './documented.ts'
import { HELD, INTERVAL_MS } from './load.ts'
import { LoadedCluster } from './loaded-cluster.ts'

const SHARD = ['0']

/** The time until the last of the nodes acknowledges a publish again. */
async function untilAllResume(cluster: LoadedCluster, startMs: number): Promise<number> {
  const { acknowledged } = cluster.load
  const times: number[] = []
  for (const node of cluster.nodes) {
    const { atMs } = await cluster.until('publishes resume', () =>
      acknowledged.find((one) => one.node === node && one.atMs > startMs + ROUND_TRIP_MS),
    )
    times.push(atMs - startMs)
  }
  return Math.max(...times)
}

test('leader-loss: publishes wait for the election, and none fails or is stored twice', async () => {
  const cluster = await LoadedCluster.with()
  // Of different lengths, so that they do not all end just before a retry.
  for (const electionMs of [5_500, 6_750, ELECTION_MS]) {
    await cluster.timeline.pass(1_000)
    cluster.nats.elect(SHARD, electionMs)
    const range = shifted(AFTER_ELECTION, electionMs - ELECTION_MS)
    assertWithin('resuming', await untilAllResume(cluster, cluster.now), range)
  }
  await cluster.finish()
  assert.deepEqual([cluster.load.failed, cluster.load.checker.redelivered], [[], 0])
})

test('quorum-loss: deliveries end with the lease, publishes fail after --quorum-timeout, and both resume after the election', async () => {
  const cluster = await LoadedCluster.with()
  const { load, nats, timeline } = cluster
  await cluster.buildBacklog()
  const startMs = cluster.now
  assert.ok(load.checker.missing(HELD).length > 0)
  nats.noQuorumUntilMs = startMs + 30_000
  await timeline.pass(30_000)
  assertWithin('the last delivery', load.deliveries.at(-1)!.atMs - startMs, [0, MANDATE_MS])
  for (const node of cluster.nodes) {
    const first = load.failed.find((one) => one.node === node)
    // The timeout runs from the first record without a response, which is that of the next publish at the latest.
    assertWithin(
      'the first refusal',
      first!.atMs - startMs,
      shifted(FORWARDED_REFUSAL, 0, INTERVAL_MS),
    )
  }
  nats.elect(SHARD, ELECTION_MS)
  // Refused producers try again at their next interval, and their nodes must first hear the leader again.
  const afterElection = shifted(AFTER_ELECTION, 0, INTERVAL_MS + 1_000)
  assertWithin('resuming', await untilAllResume(cluster, cluster.now), afterElection)
  await timeline.pass(20_000)
  await cluster.finish()
  const unsaved = load.deliveries.filter(
    ({ atMs }) => atMs > startMs - 1_000 && atMs < startMs + 30_000,
  )
  assert.ok(
    load.checker.redelivered <= unsaved.length,
    'only what NATS has not heard of comes again',
  )
})
