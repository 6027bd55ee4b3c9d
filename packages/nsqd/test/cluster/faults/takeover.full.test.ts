// A node fails, and another one delivers its backlog in the documented time.

import assert from 'node:assert/strict'
import { test } from 'node:test'

import { claimStream, lastOwnerOf } from '@tsq/cluster/testing'
import { ProcessClock } from '@tsq/testing/simulation'

import type { SimulatedNode } from '../simulation/node.ts'
import {
  assertWithin,
  CLAIM_WAIT_MS,
  ELECTION_MS,
  HEARTBEAT_MS,
  NEW_STREAM,
  type Range,
  RESYNC,
  RETRY_MS,
  shifted,
  SILENT,
  TAKEOVER,
  TAKEOVER_WITH_ELECTION,
} from './documented.ts'
import { INTERVAL_MS } from './load.ts'
import { adopterIn, LoadedCluster } from './loaded-cluster.ts'

/** Spread over the 3 s between two polls. */
const PHASES_MS = [0, 1_000, 2_000]
/** Under load, a node's last record is at most one publish older than its failure. */
const underLoad = (range: Range) => shifted(range, -INTERVAL_MS, 0)

async function withBacklog(phaseMs = 0) {
  const cluster = await LoadedCluster.with({}, phaseMs)
  await cluster.buildBacklog()
  const [victim, ...others] = cluster.nodes as [SimulatedNode, ...SimulatedNode[]]
  return {
    cluster,
    victim,
    others,
    streamName: victim.replication.streamName!,
    startMs: cluster.now,
  }
}

/** Claims the stream for an owner that then sends no heartbeats. */
async function seize({ nats, timeline }: LoadedCluster, streamName: string): Promise<void> {
  const owner = await lastOwnerOf(nats.nodes, streamName)
  assert.ok(typeof owner === 'object')
  const { ownerRecord, term } = owner
  const context = { replicaStreams: nats.nodes, clock: new ProcessClock(timeline) }
  const request = { streamName, last: nats.nodes.byName.get(streamName)!.last, term: term + 1 }
  const { signal } = new AbortController()
  assert.ok(await claimStream(context, request, { ...ownerRecord, key: 'seized' }, signal))
}

function assertFenced({ load }: LoadedCluster, streamName: string, sinceMs: number): void {
  const late = load.acknowledged.filter((one) => one.sentMs >= sinceMs)
  assert.ok(!late.some((one) => one.streamName === streamName), 'an OK from the old stream')
}

test('node-loss: a node that is lost with its disk is reported and taken over, and reuses no id', async () => {
  for (const phaseMs of PHASES_MS) {
    const { cluster, victim, others, streamName, startMs } = await withBacklog(phaseMs)
    victim.kill()
    const isSilent = () => others.some(({ replication }) => replication.silent.length > 0)
    await cluster.until('a report', isSilent, 20)
    assertWithin('the report', cluster.now - startMs, underLoad(SILENT))
    await cluster.startAgain(victim, 'empty')
    assertWithin(
      'the takeover',
      (await cluster.takeoverOf(streamName)) - startMs,
      underLoad(TAKEOVER),
    )
    await cluster.finish()
  }
})

test('node-loss: the times of an idle node count from its last heartbeat', async () => {
  const cluster = await LoadedCluster.with()
  const { load, timeline, nats } = cluster
  const victim = cluster.nodes[0]!
  load.hold(true)
  await timeline.pass(1_000)
  load.isPublishing = false
  await timeline.pass(5_000)
  const streamName = victim.replication.streamName!
  const stream = nats.nodes.byName.get(streamName)!
  const { last } = stream
  await cluster.until('a heartbeat', () => stream.last > last, 20)
  const startMs = cluster.now
  await timeline.pass(HEARTBEAT_MS - 100)
  victim.kill()
  load.hold(false)
  assertWithin('the takeover', (await cluster.takeoverOf(streamName)) - startMs, TAKEOVER)
})

test("node-loss: a machine that also led its stream in NATS is taken over after NATS's election", async () => {
  for (const phaseMs of PHASES_MS.slice(0, 2)) {
    const { cluster, victim, streamName, startMs } = await withBacklog(phaseMs)
    victim.kill()
    cluster.nats.elect([streamName], ELECTION_MS)
    const ms = (await cluster.takeoverOf(streamName)) - startMs
    assertWithin('the takeover', ms, TAKEOVER_WITH_ELECTION)
    await cluster.finish()
  }
})

test('node-pause: a frozen node is taken over, and then continues in a new stream', async () => {
  for (const pauseMs of [22_000, 70_000]) {
    const { cluster, victim, streamName, startMs } = await withBacklog()
    victim.clock.pauseFor(pauseMs)
    assertWithin(
      'the takeover',
      (await cluster.takeoverOf(streamName)) - startMs,
      underLoad(TAKEOVER),
    )
    await cluster.timeline.pass(startMs + pauseMs - cluster.now)
    assertWithin('the new stream', await cluster.untilNewStream(victim, streamName), RESYNC)
    assertFenced(cluster, streamName, startMs)
    await cluster.finish()
  }
})

test('forced-takeover: a live node acknowledges nothing more from a stream that was claimed', async () => {
  const { cluster, victim, streamName, startMs } = await withBacklog()
  cluster.load.hold(true)
  await seize(cluster, streamName)
  assertWithin('the new stream', await cluster.untilNewStream(victim, streamName), NEW_STREAM)
  cluster.load.hold(false)
  assertWithin('the takeover', (await cluster.takeoverOf(streamName)) - startMs, TAKEOVER)
  assertFenced(cluster, streamName, startMs)
  await cluster.finish()
})

test("takeover-leader-loss: so too if the stream's NATS leader fails right after the claim", async () => {
  const { cluster, victim, streamName, startMs } = await withBacklog()
  cluster.load.hold(true)
  await seize(cluster, streamName)
  cluster.nats.elect([streamName], ELECTION_MS)
  const newStreamMs = await cluster.untilNewStream(victim, streamName)
  assertWithin(
    'the new stream',
    newStreamMs,
    shifted(NEW_STREAM, ELECTION_MS, ELECTION_MS + RETRY_MS),
  )
  cluster.load.hold(false)
  const ms = (await cluster.takeoverOf(streamName)) - startMs
  assertWithin('the takeover', ms, TAKEOVER_WITH_ELECTION)
  assertFenced(cluster, streamName, startMs)
  await cluster.finish()
})

for (const state of ['reading', 'served']) {
  test(`adopter-loss: the third node takes over from an adopter that is lost in the state "${state}"`, async () => {
    const { cluster, victim, others, streamName } = await withBacklog()
    cluster.load.hold(true)
    victim.kill()
    const adopter = await cluster.until('an adoption', () => adopterIn(others, state), 2)
    const startMs = cluster.now
    adopter.kill()
    cluster.load.hold(false)
    const ms = (await cluster.takeoverOf(streamName)) - startMs
    assertWithin('the second takeover', ms, shifted(underLoad(TAKEOVER), 0, CLAIM_WAIT_MS))
    await cluster.finish()
  })
}
