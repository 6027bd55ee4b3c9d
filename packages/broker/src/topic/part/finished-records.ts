import type { TopicName } from '@tsq/protocol'

import { recordTopicName } from '../../base/dead-letter-names.ts'
import type { ChannelLog } from '../../channel/channel-log.ts'
import type { RecordLog } from '../../channel/finished/recorder.ts'
import { deadLetterIdPrefix } from '../../storage/id-ranges.ts'
import type { PartHost } from '../part-host.ts'
import type { PartCore } from './core.ts'

/** The log that takes a channel's finished records; undefined while it cannot be written. */
export function recordLogOf(
  part: PartCore,
  host: PartHost,
  channel: ChannelLog,
  applied: { readonly dedupeBy: string },
): RecordLog | undefined {
  if (part.conversion !== undefined) return undefined
  if (host.isUnopened?.(part.name) === true) return undefined
  const idPrefix = part.idPrefixes[0]!
  const { droppedTo } = channel.settings
  const name = droppedTo ?? recordTopicName(part.name, channel.name)
  // `deadLetterIdPrefix` is its own inverse. Applied to the prefix of a dead-letter log, it gives
  // the prefix of the log that the jobs came from.
  const prefix = droppedTo === undefined ? idPrefix : deadLetterIdPrefix(idPrefix)
  const target = host.recordTopic(name as TopicName, prefix)
  if (target === undefined) return undefined
  return {
    log: target.log,
    append: (record, sequence, frame, ending) => {
      target.intake.publishRecord(record)
      // A record is outdated if a later message has the same id. A replaced message always has
      // such a successor, even if the successor is in another partition.
      if (ending === 'replaced' || part.reusedIds?.hasSuccessor(channel, sequence, frame) === true)
        target.kept!.markOutdated(target.log.endSequence - 1)
    },
    commit: () => {
      target.commit()
      // The index finds records by the jobs' ids, so it needs the `dedupe_by` of the jobs' own
      // topic. A dead-letter topic does not know that setting.
      if (droppedTo === undefined) target.kept!.updateIndex(applied.dedupeBy)
    },
    markMissing: (untilMs) => target.kept!.markMissing(untilMs),
    saveMarks: () => target.kept!.saveMarks(),
  }
}

/**
 * Writes the records of the messages that have ended in this turn. A channel that has stopped
 * recording notes a gap in its records instead, since the next start may find `keep_finished` in
 * the configuration again.
 */
export function flushRecords(part: PartCore, host: PartHost): void {
  for (const { name, recorder } of part.channels.values()) {
    if (recorder !== undefined) {
      recorder.flush()
      continue
    }
    const records = host.partsOf(recordTopicName(part.name, name) ?? '')
    for (const { kept } of records ?? []) kept?.noteGap()
  }
}
