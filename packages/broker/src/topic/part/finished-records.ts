import { isRecordTopic, type TopicName } from '@tsq/protocol'

import { recordTopicName } from '../../base/dead-letter-names.ts'
import type { ChannelLog } from '../../channel/channel-log.ts'
import type { RecordLog } from '../../channel/finished/recorder.ts'
import { deadLetterIdPrefix } from '../../storage/id-ranges.ts'
import type { PartHost } from '../part-host.ts'
import type { PartCore } from './core.ts'
import { deadTopicName } from '../../base/dead-letter-names.ts'

/** How long an operator has to retry a dead parent, before the results of its children expire. */
const REPAIR_MS = 7 * 24 * 3_600_000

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
  const { droppedTo, keepResults } = channel.settings
  const name = droppedTo ?? recordTopicName(part.name, channel.name)
  // `deadLetterIdPrefix` is its own inverse. Applied to the prefix of a dead-letter log, it gives
  // the prefix of the log that the jobs came from.
  const prefix = droppedTo === undefined ? idPrefix : deadLetterIdPrefix(idPrefix)
  const target = host.recordTopic(name as TopicName, prefix, keepResults)
  if (target === undefined) return undefined
  return {
    log: target.log,
    append: (record, sequence, frame, ending) => {
      target.intake.publishRecord(record, keepResults)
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
 * For a log of finished records: the time, in Unix ms, from which its records must not expire, because
 * a parent that has not ended will read those of its children. Infinity if there is no such parent.
 */
export function recordsNeededFromMs({ name }: PartCore, host: PartHost): number {
  if (!isRecordTopic(name)) return Infinity
  const source = host.sourceOfRecords(name)
  if ([name, source?.name].some((one) => one !== undefined && host.isUnopened?.(one))) return 0
  const times = source?.parts.map(({ intake }) => intake.tracked?.pending.families.oldestParentMs())
  return Math.min(...(times ?? []).map((timeMs) => timeMs ?? Infinity))
}

/** For a log of finished records: whether its channel has `keep_results`. */
export function holdsResults({ name }: PartCore, host: PartHost): boolean {
  const source = host.sourceOfRecords(name)
  if (source === undefined) return false
  return source.channels
    .entries()
    .some(
      ([channel, { settings }]) =>
        settings.keepResults && recordTopicName(source.name, channel) === name,
    )
}

/**
 * Like {@link recordsNeededFromMs}, but also for a parent that may be among the dead letters. Its retry
 * reads the same records. Only the limit on their age respects that.
 */
export function recordsWantedFromMs(part: PartCore, host: PartHost): number {
  const neededMs = recordsNeededFromMs(part, host)
  const source = isRecordTopic(part.name) ? host.sourceOfRecords(part.name) : undefined
  const fromMs = host.clock.wallMs() - REPAIR_MS
  for (const channel of source?.channels.keys() ?? []) {
    if (recordTopicName(source!.name, channel) !== part.name) continue
    const dead = deadTopicName(source!.name, channel) ?? ''
    const hasDeath = host.partsOf(dead)?.some(({ kept }) => kept?.mayHaveParentSince(fromMs))
    if (hasDeath === true || host.isUnopened?.(dead) === true) return Math.min(neededMs, fromMs)
  }
  return neededMs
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
