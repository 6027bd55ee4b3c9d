// The long jobs on a cluster, through planned events and through a change of release.

import assert from 'node:assert/strict'
import path from 'node:path'

import { ReplicatedCluster, type ReplicatedNode } from '@tsq/testing/cluster'

import { natsProgram } from '../../replication/nats-program.ts'
import { LongJobs } from './long-jobs.ts'
import { ShortJobs } from './short-jobs.ts'

async function startCluster(command?: readonly string[]): Promise<ReplicatedCluster> {
  return ReplicatedCluster.start({ natsServer: await natsProgram(), command })
}

/** As an operator does it: the next node stops only once this one can take shards again. */
async function restart(
  cluster: ReplicatedCluster,
  node: ReplicatedNode,
  signal: 'SIGTERM' | 'SIGKILL',
  start = (): Promise<void> => node.restart(),
): Promise<void> {
  await node.end(signal)
  await start()
  await cluster.until(
    `${node.name} is back`,
    async () => (await node.replication())?.state === 'open',
  )
  await cluster.leaders('exports')
}

/**
 * Each job must run once, in its key's order and in one attempt. Returns the longest wait of
 * another queue's jobs during each event.
 */
export async function throughPlannedEvents(jobMs: number): Promise<Record<string, number>> {
  await using cluster = await startCluster()
  return await cluster.withLogs(async () => {
    const options = { connection: cluster.lookupd.httpAddress }
    await using mail = await ShortJobs.start(options)
    await using jobs = await LongJobs.start({ ...options, jobMs })
    const waits: Record<string, number> = {}
    const event = (name: string, run: () => Promise<unknown>): Promise<void> =>
      jobs.during(async () => {
        mail.longestWaitMs = 0
        await run()
        await mail.caughtUp()
        waits[name] = Math.round(mail.longestWaitMs)
      })

    await event('dropped connections', () => jobs.dropConnections())
    await event('rolling restart', async () => {
      for (const node of cluster.nodes) await restart(cluster, node, 'SIGTERM')
    })
    await jobs.endWave()
    await event('drain', async () => {
      const [leader] = await cluster.leaders('exports')
      await leader!.drain()
      await cluster.removeNode(leader!)
      await cluster.leaders('exports')
      await jobs.dropConnections()
    })
    await jobs.finish()
    await mail.finish()
    assert.deepEqual(jobs.violations(), [])
    return waits
  })
}

/**
 * Upgrades the nodes in turn under the older release's workers. In between, the last older node
 * takes over from the newer ones. Jobs may repeat, but every one must finish. Returns the number of runs.
 */
export async function throughMixedReleases(older: string): Promise<number> {
  const command = [process.execPath, path.resolve(older, 'packages/tsq/bin/nsqd.js')]
  await using cluster = await startCluster(command)
  return await cluster.withLogs(async () => {
    const options = { connection: cluster.lookupd.httpAddress }
    await using jobs = await LongJobs.start({ ...options, jobMs: 0, checkout: older })
    const [first, second, third] = cluster.nodes as [ReplicatedNode, ReplicatedNode, ReplicatedNode]
    const upgrade = (node: ReplicatedNode): Promise<void> =>
      restart(cluster, node, 'SIGTERM', () => node.restartAs())

    await jobs.during(() => upgrade(first))
    await jobs.during(() => upgrade(second))
    // This gives every shard to a newer node.
    await jobs.during(() => restart(cluster, third, 'SIGTERM'))
    await jobs.endWave()
    // The older node reads their checkpoints with leases, after a crash and after a handover.
    await jobs.during(async () => {
      await Promise.all([first.end('SIGKILL'), second.end('SIGTERM')])
      const leadsAll = async (): Promise<boolean> =>
        (await cluster.leaders('exports')).every((leader) => leader === third)
      await cluster.until('the older node leads every partition', leadsAll)
      await Promise.all([first.restartAs(), second.restartAs()])
    })
    await jobs.during(() => upgrade(third))
    await jobs.finish()
    return jobs.runs.length
  })
}
