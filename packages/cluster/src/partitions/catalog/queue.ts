// A queue is one log. See docs/dev/jobs.md#a-queue-is-one-log.

import { DECLARED, decodeDeclared, isOfQueue } from '@tsq/broker'

import { ChangeRefused } from '../errors.ts'
import { settingsOf, type TopicEntry } from './entry.ts'

/** Whether a queue has declared one of the topic's channels. */
export function isQueue({ channels }: TopicEntry): boolean {
  return channels.some(
    (one) => one.created !== undefined && isOfQueue(decodeDeclared(settingsOf(one)[DECLARED])),
  )
}

/** @throws {ChangeRefused} if the count is new, and would spread a queue over several partitions. */
export function checkQueueCount(entry: TopicEntry | undefined, count: number): void {
  if (entry === undefined || !(count > 1) || count === entry.layout?.partitions.length) return
  if (!isQueue(entry)) return
  throw new ChangeRefused(
    `partitions: ${entry.name} is a queue, and a queue has one partition; to spread the load, use several queues`,
  )
}
