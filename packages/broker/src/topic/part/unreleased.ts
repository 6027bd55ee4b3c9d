// Drops messages that a topic has not released to its channels, because it is paused or has none.

import { freeUnreleasedIds } from '../../publishing/emptied-ids.ts'
import type { PartCore } from './core.ts'

export function dropAllUnreleased(part: PartCore): void {
  const { endSequence } = part.fanout
  if (part.log.countBetween(part.releasedSequence, endSequence) > 0)
    for (const { recorder } of part.channels.values()) recorder?.noteGap()
  for (const { watches } of part.channels.values()) watches?.allEnded()
  part.fanout.hideAll()
  part.firstBacklog.clear()
  freeUnreleasedIds(part, part.releasedSequence, endSequence)
  // Schedules are not messages, so their records stay.
  const { definitions, removals } = part.schedules?.kept ?? {}
  for (let from = part.releasedSequence; from < endSequence;) {
    const kept = Math.min(definitions?.next(from) ?? Infinity, removals?.next(from) ?? Infinity)
    if (kept > from) part.log.holes.add(from, Math.min(kept, endSequence))
    from = kept + 1
  }
  // The channels must learn of those records, in order to skip them.
  if (part.schedules !== undefined) part.fanout.releaseTo(endSequence)
  part.fanout.releasedSequence = endSequence
  part.saver.syncMoves()
  part.saver.saveState()
  part.deleteUnneeded()
}

/**
 * Drops one message that has not been released to the channels.
 *
 * @param saved called once the drop is persisted.
 */
export function dropUnreleased(part: PartCore, sequence: number, saved: () => void): void {
  part.fanout.hide([sequence])
  part.log.holes.add(sequence, sequence + 1)
  // The dropped message may be the only record that it replaced an earlier message. Save the drop
  // only once the earlier message's removal is durable, or a crash would bring the earlier
  // message back.
  part.moves.whenSynced(() => part.saver.saveState(saved))
}
