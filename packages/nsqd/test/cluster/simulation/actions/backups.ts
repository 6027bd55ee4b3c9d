// Backups of the cluster while it runs, and restores into it or into a new one.

import { BackupError } from '@tsq/cluster'
import { BackupTool } from '@tsq/cluster/testing'
import type { TopicName } from '@tsq/protocol'

import { FIRST_CHANNEL } from '../clients.ts'
import type { SimulatedCluster } from '../cluster.ts'
import { checkRestore, restoreDespiteFaults } from '../restored-cluster.ts'
import type { Action } from './action.ts'

/** Backs up over a link that stalls, so that compaction overtakes it. The restore is checked at the end of the scenario. */
export const backUp: Action = (cluster, _, ms) => {
  const { history, nats, random, timeline } = cluster
  // So that a backlog builds up.
  history.handlers.slowUntilMs = Math.max(history.handlers.slowUntilMs, timeline.now + ms + 8_000)
  const tool = new BackupTool(nats)
  const take = async () => {
    await new Promise<void>((resolve) => timeline.after(random.pick([0, 4_000]), resolve))
    const acked = history.messages.filter(({ ackedAt }) => ackedAt < Infinity)
    timeline.after(random.below(600), () => tool.clock.pauseFor(ms))
    const { file, report } = await tool.backUp()
    // It rightly reports a neighbour that is being restored.
    history.violations.push(...report.problems.filter((text) => !text.includes('neighbour')))
    return { file, acked, pending: history.unsettled(FIRST_CHANNEL, acked) }
  }
  const taking = take()
  taking.catch(() => undefined)
  cluster.finalChecks.push(async () => checkRestore(cluster, await timeline.wait(taking)))
}

/** Deletes another topic, which has a partition in every shard that the scenario uses, and restores it. */
export const restoreNeighbour: Action = (cluster, node) => {
  const { history, nats, timeline } = cluster
  if (withNeighbour.has(cluster)) return
  withNeighbour.add(cluster)
  const name = 'neighbour' as TopicName
  const run = async () => {
    const { operations } = node.coordinator
    await operations.change(name, { kind: 'set', values: { partitions: 12 } })
    const { file } = await new BackupTool(nats).backUp()
    await operations.change(name, { kind: 'delete' })
    return file
  }
  // Faults may keep the topic from being set up, and a node that dies never responds.
  let restoring: Promise<void> | undefined
  run().then(
    (file) => (restoring = restoreDespiteFaults(cluster, file, [name])).catch(() => undefined),
    (error: Error) => error instanceof BackupError && history.violations.push(error.message),
  )
  cluster.finalChecks.push(async () => {
    if (restoring !== undefined) await timeline.wait(restoring, 600_000)
  })
}

const withNeighbour = new WeakSet<SimulatedCluster>()
