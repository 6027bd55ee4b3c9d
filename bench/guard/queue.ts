// The guard's workloads for adds to a `Queue`. Each side uses its own client.

import path from 'node:path'
import { pathToFileURL } from 'node:url'

import { NsqdProcess } from '@tsq/testing'
import type * as Tsq from 'tsq'

import { cpuMeter, startMeter } from '../partitions/costs.ts'
import { startCluster, untilSpread } from './partitioned.ts'
import type { GuardedWorkload, Runs } from './workload.ts'

const LIBRARY = '../../../packages/tsq/dist/src/index.js'
const BULK = 1_000
const BULKS = 40
const TEXT = 'x'.repeat(75)
const KEYS = 500
const WARM_UP_RUNS = 2

export async function libraryOf(nsqd: string): Promise<typeof Tsq> {
  return (await import(pathToFileURL(path.resolve(path.dirname(nsqd), LIBRARY)).href)) as typeof Tsq
}

/** Gives a queue the same level in both checkouts, whatever their defaults. */
export const SYNCED = ['--ack-after=fsync']

/** Yields the CPU time per job of nsqd and the client together. */
export const QUEUE_ADD_BULK: GuardedWorkload = {
  name: 'queue-add-bulk',
  needs: 'track_ids',
  async *runs(nsqd: string, dataPath: string): Runs {
    const { Queue } = await libraryOf(nsqd)
    const command = [process.execPath, nsqd]
    await using server = await NsqdProcess.start({
      command,
      dataPath,
      flags: SYNCED,
      killsOnDispose: true,
    })
    await using queue = new Queue('jobs', { connection: server.httpAddress })
    const jobs = Array.from({ length: BULK }, (_, number) => ({ data: { number, text: TEXT } }))
    const run = async (): Promise<number> => {
      const micros = cpuMeter([server, process])
      for (let i = 0; i < BULKS; i++) await queue.addBulk(jobs)
      return micros() / (BULKS * BULK)
    }
    await run()
    for (;;) yield await run()
  },
}

interface Adds {
  /** In each run. */
  readonly jobs: number
  readonly callers: number
  readonly perCall: number
}

/** Yields the CPU time per job of the nsqds and the NATS servers. Every other job has an id of its own. */
function orderedAdds(name: string, { jobs, callers, perCall }: Adds): GuardedWorkload {
  return {
    name,
    needs: 'track_ids',
    async *runs(nsqd: string, dataFolder: string): Runs {
      const { Queue } = await libraryOf(nsqd)
      await using cluster = await startCluster(nsqd, dataFolder, true)
      const connection = cluster.lookupd.httpAddress
      await using queue = new Queue('jobs', { connection, orderBy: 'key' })
      let count = 0
      const nextOptions = (): { key: string; id?: string } => ({
        key: `key${++count % KEYS}`,
        ...(count % 2 === 0 && { id: `job${count}` }),
      })
      const addShare = async (): Promise<void> => {
        for (let added = 0; added < jobs / callers; added += perCall) {
          if (perCall === 1) await queue.add(TEXT, nextOptions())
          else
            await queue.addBulk(
              Array.from({ length: perCall }, () => ({ data: TEXT, ...nextOptions() })),
            )
        }
      }
      await queue.add(TEXT, nextOptions())
      await untilSpread(cluster, 'jobs')
      for (let run = 0; ; run++) {
        const costsOf = await startMeter(cluster)
        await Promise.all(Array.from({ length: callers }, addShare))
        const { nsqdCpu, natsCpu } = await costsOf(jobs)
        if (Number.isNaN(nsqdCpu + natsCpu)) throw new Error('cannot read CPU time from /proc')
        const { waiting } = await queue.counts()
        if (waiting !== count) throw new Error(`${waiting} of ${count} jobs are waiting`)
        if (run >= WARM_UP_RUNS) yield nsqdCpu + natsCpu
      }
    },
  }
}

export const ORDERED_ADDS: readonly GuardedWorkload[] = [
  orderedAdds('ordered-add-single', { jobs: 500, callers: 1, perCall: 1 }),
  orderedAdds('ordered-add-concurrent', { jobs: 6_400, callers: 64, perCall: 1 }),
  orderedAdds('ordered-add-bulk', { jobs: 30_000, callers: 1, perCall: BULK }),
]
