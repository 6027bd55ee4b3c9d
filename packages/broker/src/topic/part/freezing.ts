// The steps of one log's move into a shard. See docs/dev/partitions.md#turning-a-log-into-a-partition.

import { assert } from '../../base/assert.ts'
import type { PartCore } from './core.ts'

/**
 * Freezes the log for the last step of its copy, until {@link thaw} or {@link emptyFrozen}. The
 * log stays frozen through a restart.
 *
 * @throws {PublishFailure} if the frozen state cannot be saved.
 */
export function freeze(part: PartCore, topic: string, id: string): void {
  assert(part.conversion === undefined, 'a log takes part in one conversion at a time')
  if (part.intake.isDirty) part.commit()
  part.saver.syncMoves()
  part.conversion = { topic, id, end: part.log.endSequence }
  part.saver.saveStateNow()
}

/** Lets a frozen log continue: the source of a cancelled conversion, or the copy of a committed one. */
export function thaw(part: PartCore): void {
  assert(part.conversion !== undefined, 'only a frozen log is thawed')
  part.conversion = undefined
  part.saver.saveState()
  part.gate.resumeLeases()
}

/**
 * At startup, thaws a frozen log in two cases. If replication is off, no conversion would ever
 * thaw the log. If the log has grown since, the copy lacks those messages.
 */
export function checkConversion(part: PartCore): void {
  const { conversion, log } = part
  if (conversion === undefined) return
  if (part.isOfCluster && log.countBetween(conversion.end, log.endSequence) === 0) return
  part.logger.warn('keeping its messages, although a partition may have a copy of them')
  thaw(part)
}

/** Discards all messages of a frozen log whose copy has taken over. */
export function emptyFrozen(part: PartCore): void {
  const { log, conversion } = part
  assert(conversion !== undefined, 'only a frozen log has a copy')
  assert(log.countBetween(conversion.end, log.endSequence) === 0, 'the copy has every message')
  part.fanout.releasedSequence = log.endSequence
  part.firstBacklog.clear()
  for (const channel of part.channels.values()) {
    channel.admin.empty('recovered')
    channel.recorder?.clear()
    part.saver.saveChannel(channel, true)
  }
  log.holes.add(1, log.endSequence)
  log.seal()
  part.retention.discardBelow(log.endSequence)
  part.deleteUnneeded()
}
