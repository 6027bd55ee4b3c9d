import { MESSAGE_ID_BYTES, readSequence, type TopicName } from '@tsq/protocol'

import { recordTopicName } from '../base/dead-letter-names.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { type Ending, RECORD_ENDING, RECORD_ID, RECORD_LETTER } from '../channel/finished/format.ts'
import { Confirmation } from '../channel/leases/confirmation.ts'
import { LogReader } from '../log/reading/log-reader.ts'
import type { TopicLog } from '../log/topic-log.ts'
import type { TopicPart } from '../topic/part.ts'

// How much of each log is read. A message with an older record is delivered again, as without records.
const MAX_RECORDS = 20_000
const MAX_BYTES = 16 * 1024 * 1024

/**
 * After a crash, settles the messages that have a record of their completion but are still in the
 * last checkpoint, and likewise the dead letters that have a record of their drop. Must be called
 * before any delivery.
 *
 * No other ending settles a message: the record of a replacement may have reached the disk although
 * the replacement has not.
 */
export function recoverRecords(parts: readonly TopicPart[]): void {
  const byName = new Map(parts.map((part) => [part.name, part]))
  for (const part of parts) {
    for (const channel of part.channels.values()) {
      if (channel.recorder === undefined) continue
      const { droppedTo } = channel.settings
      const records = byName.get(
        (droppedTo as TopicName | undefined) ?? recordTopicName(part.name, channel.name)!,
      )
      if (records !== undefined) recover(part, channel, records.log)
      if (droppedTo === undefined && records?.kept?.channel !== undefined)
        part.reusedIds?.recover(channel, startOfLatest(part.log), records.kept)
      channel.requestTurn()
    }
  }
}

/** Where the part of a log begins that is read. */
function startOfLatest(log: TopicLog): number {
  const end = log.committedSequence
  let from = Math.max(log.countBack(end, MAX_RECORDS), log.firstSequence)
  while (from < end && log.diskBytesBetween(from, end) > MAX_BYTES)
    from = Math.ceil((from + end) / 2)
  return from
}

function recover(part: TopicPart, channel: ChannelLog, records: TopicLog): void {
  const end = records.committedSequence
  const from = startOfLatest(records)
  const recorder = channel.recorder!
  const endings = readEndings(part, channel, records, from)
  // Opening the log has repeated the cancellations and replacements that the checkpoint lacks.
  recorder.forget((sequence) => endings.has(sequence))
  // An earlier message of a key may lack its record, and must then be followed by the later ones
  // again. A lease is the first of its key.
  const maySettle = (sequence: number): boolean =>
    sequence < part.releasedSequence &&
    part.log.exists(sequence) &&
    (channel.order === undefined || channel.admin.isRunning(sequence))
  const settling: Ending = recorder.isForDeadLetters ? 'dropped' : 'completed'
  const ended = [...endings.keys()].filter((one) => endings.get(one) === settling && maySettle(one))
  const settled = channel.admin.settleDeadLettered(ended.toSorted((a, b) => a - b))
  const isUndone = ([sequence, ending]: [number, Ending]): boolean =>
    ending !== settling && part.log.exists(sequence) && channel.admin.isPending(sequence)
  recorder.expectAgain(new Map([...endings].filter(isUndone)))
  // The process that wrote the records may not have synced them.
  for (const sequence of settled) part.moves.add(sequence, records, from, end)
  if (settled.length > 0) channel.checkpoints.markChanged()
  // A power cut can undo these ends until the next save, so a caller who asks for a result waits for one.
  if (channel.settings.keepResults)
    for (const sequence of settled) channel.leases.awaitEnd(sequence, true, new Confirmation())
}

/** The channel's messages that have a readable record from `from` on, with their endings. */
function readEndings(
  { log, idPrefixes }: TopicPart,
  { epoch, recorder }: ChannelLog,
  records: TopicLog,
  from: number,
): Map<number, Ending> {
  const endings = new Map<number, Ending>()
  const id = recorder!.isForDeadLetters ? RECORD_LETTER : RECORD_ID
  const reader = new LogReader(records, Infinity)
  for (let at = from; at < records.committedSequence;) {
    const found = reader.find(at)
    at = found.kind === 'gap' ? found.next : at + 1
    if (found.kind === 'gap' || !found.hasHeaders) continue
    const { bytes, start } = found
    if (!id.findInFrame(bytes, start) || !RECORD_ENDING.findInFrame(bytes, start)) continue
    const suffix = bytes.toString('latin1', id.start + MESSAGE_ID_BYTES, id.end)
    if (suffix !== `/${epoch}`) continue
    const sequence = readSequence(bytes, id.start, idPrefixes, log.committedSequence)
    const ending = bytes.toString('latin1', RECORD_ENDING.start, RECORD_ENDING.end)
    if (sequence !== -1) endings.set(sequence, ending as Ending)
  }
  return endings
}
