// What the routes that partition a topic check before, and report afterwards.

import { HttpError } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'

import type { AdminHost } from '../params.ts'

/** @throws {HttpError} */
export function checkPartitionable({ replication }: AdminHost, name: string): void {
  if (replication?.isReplicated(name) !== true) {
    const needs = replication
      ? 'a durable topic in --replicated-topics'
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
