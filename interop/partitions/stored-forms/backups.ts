// Both kinds of backup, which 0.9.0 takes under load and this release restores into an empty cluster.

import { execFile } from 'node:child_process'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'

import { scriptOf } from '@tsq/testing'
import { ReplicatedCluster } from '@tsq/testing/cluster'
import * as tsq from 'tsq'

import {
  CHANNEL,
  checkPending,
  checkReleased,
  isOrdered,
  openQueue,
  queuesOf,
  Worker,
} from './jobs.ts'
import type { Report } from './report.ts'
import { commandOf, PARTITIONS, type Site, type SiteOptions } from './site.ts'
import { consume } from './topics.ts'
import { untilMoved } from './rolling.ts'
import type { Workload } from './workload.ts'

const CLUSTER = 'cluster'
/** All of them, because 0.9.0's library chooses a parent's node by its id. */
const NODES = ['nsqd-1', 'nsqd-2', 'nsqd-3', 'nsqd-4', 'nsqd-5']
const QUEUES = ['unpartitioned', 'six'].flatMap(queuesOf)

const logsOf = (queue: string): string[] => (queue.startsWith('six') ? [PARTITIONS] : NODES)

/** By topic and by queue: what the backups must hold. */
export interface Backups {
  readonly topics: ReadonlyMap<string, () => Workload>
  readonly queues: ReadonlyMap<string, () => Workload>
}

async function run([program, ...words]: readonly string[], ...args: string[]): Promise<void> {
  await promisify(execFile)(program!, [...words, ...args])
}

const fileOf = ({ folder }: SiteOptions, name: string): string => join(folder, `${name}.tsqbackup`)
const natsFlag = ({ nats }: ReplicatedCluster): string => `--replicate-to=${nats.urls.join()}`

export async function takeBackups({ cluster, options, queues, topics }: Site): Promise<Backups> {
  const backups = {
    topics: new Map(topics.map((topic) => [topic.name, topic.snapshot(NODES, 'paused')])),
    queues: new Map(
      QUEUES.map((one) => [one, queues.get(one)!.workload.snapshot(logsOf(one), CHANNEL)]),
    ),
  }
  const older = commandOf(options.older, 'tsq')
  await run(older, 'backup', natsFlag(cluster), fileOf(options, CLUSTER))
  for (const { name, dataPath } of cluster.nodes)
    if (NODES.includes(name)) await run(older, 'backup', dataPath, fileOf(options, name))
  return backups
}

export async function restoreBackups(
  options: SiteOptions,
  backups: Backups,
  report: Report,
): Promise<void> {
  const folder = join(options.folder, 'restored')
  mkdirSync(folder)
  const { natsServer } = options
  const kept = { logFolder: folder, dataFolder: folder }
  await using cluster = await ReplicatedCluster.start({ natsServer, ...kept })
  const command = [process.execPath, scriptOf('tsq')]
  await run(command, 'restore', natsFlag(cluster), fileOf(options, CLUSTER))
  for (const name of NODES) {
    const dataPath = join(folder, `from-${name}`)
    await run(command, 'restore', fileOf(options, name), dataPath)
    await untilMoved(cluster, await cluster.addNode({ dataPath }))
  }
  options.log('the backups are restored')

  for (const [name, expect] of backups.topics)
    await report.check(`restored ${name}`, () => checkTopic(cluster, name, expect()))
  for (const [name, expect] of backups.queues)
    await report.check(`restored ${name}`, () => checkQueue(cluster, name, expect()))
}

async function checkTopic(
  cluster: ReplicatedCluster,
  name: string,
  workload: Workload,
): Promise<string> {
  await cluster.leaders(name)
  await using _consumer = consume(cluster, name, 'paused', workload)
  await cluster.nodes[0]!.postOk(`/channel/unpause?topic=${name}&channel=paused&cluster=true`)
  return await workload.verdict(cluster)
}

async function checkQueue(
  cluster: ReplicatedCluster,
  name: string,
  workload: Workload,
): Promise<string> {
  await using queue = openQueue(tsq, name, cluster.lookupd.httpAddress)
  for (const log of logsOf(name)) await checkPending(queue, log)
  const worker = new Worker(workload)
  worker.release()
  worker.work(queue)
  for (const log of logsOf(name)) await checkReleased(queue, log)
  // The other queue's jobs ran at once, so the backups need not have any.
  if (!isOrdered(name)) return `${workload.name}: every parent has merged its children`
  return await workload.verdict(cluster)
}
