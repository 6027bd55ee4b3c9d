// What the routes that partition a topic check before, and report afterwards.

import { HttpError } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'

import type { AdminHost } from '../params.ts'

/** @throws {HttpError} */
export function checkPartitionable(
  { broker, replication }: AdminHost,
  name: string,
  values: Readonly<Record<string, unknown>> = {},
): void {
  // An existing topic's log must be replicated before it can move into a partition.
  const willBeReplicated = values['durability'] === 'replicated' && broker.find(name) === undefined
  if (replication === undefined || !(replication.isReplicated(name) || willBeReplicated)) {
    const needs = replication
      ? 'a replicated topic; set durability=replicated first'
      : 'nsqd with --replicate-to'
    throw new HttpError(400, `INVALID_SETTING partitions: requires ${needs}`)
  }
  if (replication.coordinator === undefined) throw new HttpError(503, 'NOT_REPLICATED')
}

export function countWarning(topic: TopicName, count: number, wanted: number): string[] {
  if (count >= wanted) return []
  return [
    `${topic} keeps partitions=${count}. To raise that, run "tsq topic set ${topic} partitions=${wanted}" when no ordered channel has waiting or delayed messages, or dead or finished ones that you may run again`,
  ]
}
