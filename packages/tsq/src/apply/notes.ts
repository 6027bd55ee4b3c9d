// What the reader of a plan should know beside its changes.

import { effectsOfCount } from '@tsq/admin/changes'

import { repartitions } from './changes.ts'
import { obstacleToResize } from './partitions.ts'
import { labelOf, type Plan, settingsOf } from './plan.ts'
import type { RunningCluster } from './running.ts'
import { COPY_OF, type Topology } from './topology.ts'

export async function pauseNotes(
  cluster: RunningCluster,
  { changes, running }: Plan,
): Promise<string[]> {
  const notes: string[] = []
  for (const change of changes) {
    if (change.kind !== 'topic' || !('partitions' in settingsOf(change))) continue
    const current =
      change.action === 'create' ? undefined : (await cluster.settings(change.topic)).nodes[0]
    const { final } = effectsOfCount(settingsOf(change), current)
    if (final !== undefined) notes.push(`${labelOf(change)}: ${final}`)
  }
  for (const change of changes.filter(repartitions)) {
    const topic = running.get(change.topic)!
    const keepsKeys = Number(settingsOf(change)['partitions']) <= 1
    const obstacle = keepsKeys ? undefined : await obstacleToResize(cluster, topic)
    const effect =
      obstacle === undefined ? 'pauses publishes for up to --max-pause' : `will fail: ${obstacle}`
    notes.push(`${labelOf(change)}: changing partitions ${effect}`)
  }
  return notes
}

/** Warns of the channels that lack the history of their `from`, usually because a consumer has created them. */
export async function warnOfLateStarts(
  cluster: RunningCluster,
  { topics }: Topology,
  { running }: Plan,
): Promise<void> {
  for (const { name: topic, channels } of topics) {
    const existing = new Set(running.get(topic)?.channels.map(({ name }) => name))
    const positioned = channels.filter(
      ({ name, from }) => existing.has(name) && from?.startsWith(COPY_OF) === false,
    )
    for (const { name, from } of positioned) {
      const { failed } = await cluster.admin.createChannel(topic, name, {
        from,
        settings: {},
        dryRun: true,
      })
      if (!failed.some(({ code }) => code === 'CHANNEL_STARTED_LATER')) continue
      cluster.warnings.add(
        `channel ${topic}/${name}: from=${from} has no effect, because the channel was created without it. To get the earlier messages once the file is applied, run "tsq channel seek ${topic} ${name} ${from}"`,
      )
    }
  }
}
