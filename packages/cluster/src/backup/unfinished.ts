// Counts the messages of a shard's log that a restore would discard.

import { readCheckpoint } from '@tsq/broker'

import { checkpointFiles } from '../replication/reading/read-topics.ts'
import type { ShardLog } from './shard-logs.ts'

/**
 * By channel; the name is empty for a topic without any. A checkpoint is up to a few seconds old, so
 * the messages that were settled since then count too.
 */
export function countUnfinished(log: ShardLog): Map<string, number> {
  const counts = new Map<string, number>()
  if (log.channels.size === 0) {
    const from = log.state.releasedSequence
    counts.set('', countFrom(log.plain, from) + countFrom(log.deferred, from))
  }
  for (const [name, content] of checkpointFiles(log)) {
    const channel = readCheckpoint(content)
    const { cursor = 0, absorbed = 0, held, dropped } = channel ?? {}
    // The checkpoint lists the deferred messages below `absorbed` that are still pending.
    let count = countFrom(log.plain, cursor) + countFrom(log.deferred, Math.max(cursor, absorbed))
    count += (held?.count ?? 0) - (dropped?.count ?? 0)
    channel?.forEach(() => (count += 1))
    counts.set(name, Math.max(0, count))
  }
  return counts
}

/** @param bounds the start and the exclusive end of each range, in turn. */
function countFrom(bounds: readonly number[], from: number): number {
  let count = 0
  for (let i = 0; i < bounds.length; i += 2)
    count += Math.max(0, bounds[i + 1]! - Math.max(bounds[i]!, from))
  return count
}
