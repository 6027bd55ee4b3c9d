import type { Ending } from '../channel/finished/format.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import type { PartState } from './part-state.ts'

/**
 * Records messages that end before a paused topic has released them, in the channels that would
 * have received them. Must be called before they become holes, which cannot be read.
 */
export function recordUnreleased(
  { log, channels }: PartState,
  sequences: readonly number[],
  ending: Ending,
): void {
  for (const { name, recorder, filter, watches } of channels.values()) {
    if (watches !== undefined) for (const sequence of sequences) watches.ended(sequence, ending)
    if (recorder === undefined) continue
    for (const sequence of sequences) {
      if (filter?.excludes(sequence) === true) continue
      let due = 0
      log.forEachDeferred(sequence, (_, dueMs) => (due = dueMs), sequence + 1)
      if (!isForAnother(due, singleChannelMarkerOf(name))) recorder.add(sequence, ending)
    }
    recorder.flush()
  }
}
