// The rolling upgrade, and the checks after it.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import type { ReplicatedCluster, ReplicatedNode } from '@tsq/testing/cluster'
import * as tsq from 'tsq'

import { checkPending, checkReleased, openQueue } from './jobs.ts'
import type { Report } from './report.ts'
import { commandOf, type Jobs, type Site } from './site.ts'
import { consume } from './topics.ts'
import { WAIT_MS, type Workload } from './workload.ts'

const COUNTED_MS = 3_000

type Five = [ReplicatedNode, ReplicatedNode, ReplicatedNode, ReplicatedNode, ReplicatedNode]

/** Returns the last line of its part of the report. */
export async function upgradeUnderLoad(site: Site, report: Report): Promise<string> {
  const { cluster, options } = site
  const { log, older } = options
  const [first, second, third, fourth, fifth] = cluster.nodes as Five
  const adopted = await lose(site, fourth)
  await untilAdopter(cluster, cluster.nodes, adopted)
  log(`the stream of ${fourth.name} is adopted`)

  await restart(site, first)
  await restart(site, second)
  const { home } = (await first.stats()).replication
  await restart(site, first, commandOf(older, 'nsqd'))
  assert.equal((await first.stats()).replication.home, home, 'going back resumes the stream')
  await restart(site, first)

  // The last node of 0.9.0 is in the middle of an adoption, and leaves no time for another.
  const adopter = await untilAdopter(cluster, [third, fifth], adopted)
  const gone = await lose(site, adopter === third ? fifth : third)
  await adopter.end('SIGTERM')
  const lastStopMs = performance.now()
  assert.ok((await cluster.nats.nodeStreams()).includes(`TSQ_${gone}`))
  await adopter.restartAs()
  log(`${adopter.name} is upgraded`)
  const areGone = async (): Promise<boolean> => (await cluster.nats.nodeStreams()).length === 0
  await cluster.until('the streams of the nodes are deleted', areGone, WAIT_MS)
  const movedS = Math.round((performance.now() - lastStopMs) / 1_000)
  log('the streams of the nodes are deleted')

  await joinIndependent(site)
  site.resumeWriting(first)
  await site.flows()
  await Promise.all(site.workloads.map((workload) => workload.stop()))
  for (const topic of site.topics) await report.check(topic.name, () => checkTopic(cluster, topic))
  for (const [name, jobs] of site.queues) await report.check(name, () => checkQueue(cluster, jobs))
  assert.deepEqual(await cluster.nats.nodeStreams(), [])
  return `all 5 node streams were deleted ${movedS} s after 0.9.0's last node stopped`
}

/** @param command defaults to this checkout's nsqd. */
async function restart(site: Site, node: ReplicatedNode, command?: string[]): Promise<void> {
  await node.end('SIGTERM')
  await node.restartAs(command)
  await site.flows()
  site.options.log(`${node.name} ${command === undefined ? 'is upgraded' : 'runs 0.9.0 again'}`)
}

/** Destroys a node with its disk, and returns the name of its stream. */
async function lose(site: Site, node: ReplicatedNode): Promise<string> {
  const { home } = (await node.stats()).replication
  await site.stopWriting(node)
  await node.lose()
  await site.cluster.removeNode(node)
  site.options.log(`${node.name} is lost with its disk`)
  return home!
}

async function untilAdopter(
  cluster: ReplicatedCluster,
  candidates: readonly ReplicatedNode[],
  stream: string,
): Promise<ReplicatedNode> {
  let adopter: ReplicatedNode | undefined
  const isServed = async (): Promise<boolean> => {
    for (const node of candidates) {
      const adopted = (await node.replication())?.adopted ?? []
      if (adopted.some((one) => one.home === stream && one.message_count !== null)) adopter = node
    }
    return adopter !== undefined
  }
  await cluster.until(`a node of 0.9.0 serves ${stream}`, isServed, WAIT_MS)
  return adopter!
}

/** A leader knows the ids and keys of a joining node's logs only once those have moved. */
export async function untilMoved(cluster: ReplicatedCluster, node: ReplicatedNode): Promise<void> {
  // The node counts those logs once a second.
  await sleep(COUNTED_MS)
  const hasMoved = async (): Promise<boolean> =>
    (await node.replication())?.without_copy_bytes === 0
  await cluster.until(`the logs of ${node.name} have moved`, hasMoved, WAIT_MS)
}

/** One after the other, so that the second finds a queue that has its leader. */
async function joinIndependent(site: Site): Promise<void> {
  const { cluster } = site
  for (const node of site.independent) {
    await site.stopWriting(node)
    await node.stop()
    const joined = await cluster.addNode({ dataPath: node.dataPath })
    await untilMoved(cluster, joined)
    site.options.log(`${node.name} has joined as ${joined.name}`)
  }
}

/** Without the retired partitions, which hold the further logs. */
async function partitionCountOf({ nodes }: ReplicatedCluster, topic: string): Promise<number> {
  const partitions = (await nodes[0]!.topic(topic))?.partitions ?? []
  return partitions.filter(({ retired }) => retired !== true).length
}

async function checkTopic(cluster: ReplicatedCluster, workload: Workload): Promise<string> {
  const { name } = workload
  assert.equal(await partitionCountOf(cluster, name), 1, `the partitions of ${name}`)
  assert.equal((await cluster.nodes[0]!.channel(name, 'paused'))?.paused, true)
  await using _consumer = consume(cluster, name, 'paused', workload)
  await cluster.nodes[0]!.postOk(`/channel/unpause?topic=${name}&channel=paused&cluster=true`)
  return await workload.verdict(cluster)
}

/** This release's library makes the calls. The workers of 0.9.0 are still running their long jobs. */
async function checkQueue(cluster: ReplicatedCluster, jobs: Jobs): Promise<string> {
  const { workload, worker, logs } = jobs
  const { name } = workload
  const hasOne = async (): Promise<boolean> => (await partitionCountOf(cluster, name)) === 1
  await cluster.until(`${name} has one partition`, hasOne, WAIT_MS)
  await using queue = openQueue(tsq, name, cluster.lookupd.httpAddress)
  if (name.startsWith('independent')) worker.work(queue)
  for (const log of logs) await checkPending(queue, log)
  const { ticks } = worker
  await cluster.until(`the declared schedule of ${name} runs`, () => worker.ticks > ticks)
  worker.release()
  for (const log of logs) await checkReleased(queue, log)
  const verdict = await workload.verdict(cluster)
  const repeated = [...worker.longRuns].filter(([, runs]) => runs > 1).map(([id]) => id)
  assert.deepEqual(repeated, [], `${verdict}; but the leases of ${repeated.join(', ')} have ended`)
  return `${verdict}; ${worker.longRuns.size} long jobs ran once`
}
