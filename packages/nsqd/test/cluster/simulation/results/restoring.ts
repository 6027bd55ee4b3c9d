import assert from 'node:assert/strict'

import { BackupTool } from '@tsq/cluster/testing'

import { World } from '../changes/world.ts'
import { Partitioned } from './stages.ts'

/** Backs a cluster up, and restores it into a new one. */
export async function restoredCopyOf({ world, timeline }: Partitioned): Promise<Partitioned> {
  const { nats, random } = world.cluster
  const { file, report } = await timeline.wait(new BackupTool(nats).backUp(), 600_000)
  assert.deepEqual(report.problems, [])
  const copy = new Partitioned(await World.empty(random.below(2 ** 30)))
  await copy.timeline.pass(timeline.now)
  await copy.timeline.wait(new BackupTool(copy.world.cluster.nats).restore(file), 600_000)
  await copy.timeline.pass(10_000)
  return copy
}
