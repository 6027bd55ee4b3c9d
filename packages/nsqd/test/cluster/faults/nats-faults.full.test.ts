// NATS fails, or nodes restart, and no backlog changes its node.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import {
  AFTER_ELECTION,
  assertWithin,
  ELECTION_MS,
  REFUSAL,
  ROUND_TRIP_MS,
  RESYNC,
  shifted,
  TAKEOVER_OF_STOPPED,
} from './documented.ts'
import { HELD, INTERVAL_MS } from './load.ts'
import { LoadedCluster } from './loaded-cluster.ts'

const streamNamesOf = ({ nodes }: LoadedCluster): string[] =>
  nodes.map(({ replication }) => replication.streamName!).toSorted()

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

function assertNoTakeover(cluster: LoadedCluster, streamNames: readonly string[]): void {
  assert.deepEqual(streamNamesOf(cluster), streamNames)
  for (const { replication } of cluster.nodes) assert.equal(replication.adopted.length, 0)
}

test('leader-loss: publishes wait for the election, and none fails or is stored twice', async () => {
  const cluster = await LoadedCluster.with()
  const streamNames = streamNamesOf(cluster)
  // Of different lengths, so that they do not all end just before a retry.
  for (const electionMs of [5_500, 6_750, ELECTION_MS]) {
    await cluster.timeline.pass(1_000)
    cluster.nats.elect(streamNames, electionMs)
    const range = shifted(AFTER_ELECTION, electionMs - ELECTION_MS)
    assertWithin('resuming', await untilAllResume(cluster, cluster.now), range)
  }
  await cluster.finish()
  assert.deepEqual([cluster.load.failed, cluster.load.checker.redelivered], [[], 0])
  assertNoTakeover(cluster, streamNames)
})

test('quorum-loss: deliveries continue, publishes fail after --quorum-timeout and resume after the election', async () => {
  const cluster = await LoadedCluster.with()
  const { load, nats, timeline } = cluster
  const streamNames = streamNamesOf(cluster)
  await cluster.buildBacklog()
  const startMs = cluster.now
  assert.ok(load.checker.missing(HELD).length > 0)
  nats.noQuorumUntilMs = startMs + 30_000
  await timeline.pass(100)
  assert.deepEqual(load.checker.missing(HELD), [])
  await timeline.pass(29_900)
  for (const node of cluster.nodes) {
    const [first, second] = load.failed.filter((one) => one.node === node)
    // The timeout runs from the first record without a response, which is that of the next publish at the latest.
    assertWithin('the first refusal', first!.atMs - startMs, shifted(REFUSAL, 0, INTERVAL_MS))
    assertWithin('a later refusal', second!.atMs - second!.sentMs, [0, ROUND_TRIP_MS])
  }
  nats.elect(streamNames, ELECTION_MS)
  // Refused producers try again at their next interval.
  const afterElection = shifted(AFTER_ELECTION, 0, INTERVAL_MS)
  assertWithin('resuming', await untilAllResume(cluster, cluster.now), afterElection)
  await timeline.pass(20_000)
  await cluster.finish()
  assert.equal(load.checker.redelivered, 0)
  assertNoTakeover(cluster, streamNames)
})

test('rolling-restart: restarting each nsqd and each NATS server causes no takeover', async () => {
  const cluster = await LoadedCluster.with()
  const streamNames = streamNamesOf(cluster)
  for (const node of cluster.nodes) {
    await cluster.buildBacklog()
    await cluster.timeline.wait(node.stop())
    // Longer than the takeover of a failed node.
    await cluster.timeline.pass(20_000)
    await cluster.startAgain(node, 'kept')
  }
  for (const streamName of streamNames) {
    await cluster.timeline.pass(1_000)
    cluster.nats.elect([streamName], ELECTION_MS)
    assertWithin('resuming', await untilAllResume(cluster, cluster.now), AFTER_ELECTION)
  }
  await cluster.finish()
  assert.equal(cluster.load.checker.redelivered, 0)
  assertNoTakeover(cluster, streamNames)
})

test('rolling-restart: a node that does not come back is taken over after --adopt-stopped-after', async () => {
  const cluster = await LoadedCluster.with()
  const { load, timeline } = cluster
  const node = cluster.nodes[0]!
  const streamName = node.replication.streamName!
  load.hold(true)
  await timeline.pass(1_000)
  load.isPublishing = false
  const stopMs = await timeline.wait(node.stop().then(() => cluster.now))
  load.hold(false)
  assertWithin('the takeover', (await cluster.takeoverOf(streamName)) - stopMs, TAKEOVER_OF_STOPPED)
})

for (const fault of ['deleted', 'purged']) {
  test(`stream-loss: a node replicates its backlog again after its stream was ${fault}`, async () => {
    const cluster = await LoadedCluster.with()
    const { load, nats } = cluster
    const node = cluster.nodes[0]!
    const { replication } = node
    const streamName = replication.streamName!
    await cluster.buildBacklog()
    load.hold(true)
    const startMs = cluster.now
    if (fault === 'deleted') await nats.nodes.delete(streamName)
    else await nats.nodes.purge(streamName, nats.nodes.byName.get(streamName)!.last)
    const isResynced = () => replication.streamName !== streamName && replication.state === 'open'
    await cluster.until('a new stream', isResynced, 20)
    assertWithin('the resync', cluster.now - startMs, RESYNC)
    node.kill()
    load.hold(false)
    await cluster.finish(/is gone; starting a new stream/)
  })
}
