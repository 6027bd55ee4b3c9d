// `tsq backup` and `tsq restore` as processes of the simulated cluster.

import { Random } from '@tsq/testing'
import { ProcessClock } from '@tsq/testing/simulation'

import { backUpCluster } from '../../src/backup/backup.ts'
import type { ClusterContext } from '../../src/backup/context.ts'
import { type ClusterRestoreOptions, restoreCluster } from '../../src/backup/restore.ts'
import { verifyClusterBackup } from '../../src/backup/saved.ts'
import { Link, type SimulatedNats } from './simulated-nats.ts'

export class BackupTool {
  readonly clock: ProcessClock
  readonly link: Link
  readonly context: ClusterContext

  constructor(nats: SimulatedNats) {
    const random = new Random(nats.random.below(2 ** 30))
    this.clock = new ProcessClock(nats.timeline, 0)
    this.link = new Link(nats, this.clock)
    const { transport, ...cluster } = this.link.cluster
    this.context = {
      ...cluster,
      transport: transport!,
      clock: this.clock,
      random: () => random.next(),
    }
  }

  async backUp() {
    const parts: Buffer[] = []
    const report = await backUpCluster(this.context, async (chunks) => {
      for await (const chunk of chunks) parts.push(chunk)
    }).finally(() => this.link.close())
    return { file: Buffer.concat(parts), report }
  }

  async restore(file: Buffer, options: Partial<ClusterRestoreOptions> = {}) {
    async function* read(from: number, to: number) {
      yield file.subarray(from, to)
    }
    const all = { topics: [], replaces: false, isDryRun: false, ...options }
    try {
      const backup = await verifyClusterBackup(read(0, file.length))
      return await restoreCluster(this.context, backup, read, all)
    } finally {
      this.link.close()
    }
  }

  kill(): void {
    this.clock.isDead = true
    this.link.close()
  }
}
