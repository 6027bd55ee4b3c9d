import type { ChannelName } from '@tsq/protocol'

import type { RecordKind } from '../dedupe/directives.ts'
import { checkedSequenceOf, sequenceOf } from '../history/positions.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import { PublishFailure, whenStored } from '../log/outcomes.ts'
import { whenRecorded } from '../publishing/emptied-ids.ts'
import { confirmChannels } from './confirming.ts'
import type { TopicPart } from './part.ts'
import type { Topic } from './topic.ts'
import { isSkipped } from '../channel/filter/lookup.ts'
import { isWaiting } from '../channel/operations/dropping.ts'
import type { ChannelLog } from '../channel/channel-log.ts'
import { recordUnreleased } from '../part/unreleased-records.ts'

export interface Cancelled {
  /** The channels that will not deliver or redeliver it. */
  readonly cancelled: readonly ChannelName[]
  /** The channels that have already settled it, or have it in flight. */
  readonly late: readonly ChannelName[]
}

/**
 * Removes a message from every channel in which it is waiting. Resolves once the removal is durable, or to
 * undefined if there is no such message, or every channel's filter has skipped it.
 *
 * @throws {NotDurable}
 */
export async function cancelMessage(
  topic: Topic,
  id: string,
  isDryRun = false,
): Promise<Cancelled | undefined> {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    const { log, intake, cancellations } = owner
    if (!isDryRun) owner.durability.check()
    // This turn's publishes precede the record in the log, and may replace or release the message.
    const hasPublishes = log.endSequence - log.committedSequence > cancellations.unwrittenCount
    if (hasPublishes && intake.deduplicates) owner.commit()
    return sequence >= log.firstSequence && log.exists(sequence)
      ? cancel(owner, sequence, isDryRun)
      : undefined
  }
  return undefined
}

async function cancel(
  owner: TopicPart,
  sequence: number,
  isDryRun: boolean,
): Promise<Cancelled | undefined> {
  let due = 0
  owner.log.forEachDeferred(sequence, (_, dueMs) => (due = dueMs), sequence + 1)
  const channels = [...owner.channels.values()].filter(
    ({ name }) => !isForAnother(due, singleChannelMarkerOf(name)),
  )
  const isReleased = sequence < owner.releasedSequence
  if (isReleased && !isDryRun) for (const { admin } of channels) admin.scanBelow(sequence + 1)
  const cancelled = channels.filter(
    (channel) => !isReleased || isWaiting(channel.view().window, sequence, due !== 0),
  )
  const late = channels.filter((channel) => !cancelled.includes(channel))
  const excluded = channels.filter((channel) => isSkipped(channel.view(), sequence))
  const namesOf = (logs: readonly ChannelLog[]): ChannelName[] =>
    logs.filter((log) => !excluded.includes(log)).map(({ name }) => name)
  if (!isDryRun && (!isReleased || cancelled.length > 0)) {
    const isGone = late.every((one) => one.isEphemeral || !one.admin.isPending(sequence))
    await remove(owner, sequence, cancelled, isGone)
  } else if (!isDryRun) {
    // An earlier cancellation that is not durable yet may be why this one is late.
    await owner.durability.confirm()
  }
  // Two empty lists would say that the message was still waiting in its topic.
  if (isReleased && excluded.length > 0 && excluded.length === channels.length) return undefined
  return { cancelled: namesOf(cancelled), late: namesOf(late) }
}

/**
 * The first write of a cancellation is its record in the log, or else `topic.json`. After a crash,
 * either one is enough to remove the message from all its channels and to free its id.
 *
 * @param isGone whether no other channel has the message pending, so that its id becomes free.
 */
function remove(
  owner: TopicPart,
  sequence: number,
  channels: readonly ChannelLog[],
  isGone: boolean,
): Promise<void> {
  const record = isGone ? appendRecord(owner, sequence, 'cancelled') : undefined
  // The record must be released too, because a paused topic drops the records that it withholds.
  const isReleased = sequence < owner.releasedSequence && !owner.isWithholding
  if (record !== undefined && owner.intake.tracked !== undefined && isReleased)
    return removeByRecord(owner, sequence, channels, record)
  return removeBySaving(owner, sequence, channels, isGone, committed(owner, record))
}

/** The usual case of a job. It costs what a publish does: see `RecordedCancellations`. */
async function removeByRecord(
  owner: TopicPart,
  sequence: number,
  channels: readonly ChannelLog[],
  record: number,
): Promise<void> {
  for (const { admin } of channels) admin.cancel([sequence])
  owner.cancellations.add({ sequence, record, channels })
  const isStored = await whenStored(owner.intake, record, record + 1).then(
    () => true,
    () => false,
  )
  // If the topic has been paused meanwhile, emptying it would drop the record.
  if (isStored && record < owner.releasedSequence && owner.log.exists(record)) return
  if (!isStored) freeWithoutRecord(owner, sequence)
  await confirmChannels(owner, channels)
}

/** @param record has been written, if there is one. */
async function removeBySaving(
  owner: TopicPart,
  sequence: number,
  channels: readonly ChannelLog[],
  isGone: boolean,
  record: number | undefined,
): Promise<void> {
  const { intake, log, moves, removals, durability } = owner
  const isReleased = sequence < owner.releasedSequence
  const isTracked = intake.tracked !== undefined
  const waits: Promise<unknown>[] = []
  // With `track_ids`, opening the log finds the record. That spares a write.
  const freesByRecord = isTracked && record !== undefined
  if (freesByRecord && intake.syncsAcks) moves.add(sequence, log, record)
  if (isGone && !freesByRecord) removals.free([[sequence, sequence + 1]])
  if (isReleased) {
    for (const { admin } of channels) admin.cancel([sequence])
    removals.cancelledIn(channels, sequence)
  } else {
    recordUnreleased(owner, [sequence], 'cancelled')
    waits.push(
      durability.confirm(new Promise<void>((resolve) => owner.dropUnreleased(sequence, resolve))),
    )
  }
  // An unreleased message may be the only record of a replacement, until the channels are saved.
  // An application cancels its jobs while a user waits, so their checkpoints are urgent.
  if (isReleased || isTracked) waits.push(confirmChannels(owner, channels, isTracked))
  if (record !== undefined) waits.push(confirmFreed(owner, sequence, record))
  await Promise.all(waits)
}

/**
 * With `track_ids`, frees the id of a message whose dead letter was dropped, as a cancellation
 * would. The id stays taken if it is pending, or if a later message has used it.
 *
 * @param publishId in canonical form.
 * @throws {NotDurable}
 */
export async function releaseDeadId(
  topic: Topic,
  messageId: string,
  publishId: Buffer,
): Promise<void> {
  for (const owner of topic.parts) {
    const { intake } = owner
    const sequence = sequenceOf(owner, messageId)
    const pending = intake.tracked?.pending
    if (sequence === undefined || pending === undefined || pending.error !== undefined) continue
    // The messages of other keys do not keep the id taken under the key of this one.
    const all = intake.findAllRecent(publishId)
    const isOneOfSeveral = all.length > 1 && all.includes(sequence)
    if (!isOneOfSeveral && pending.find(publishId, 0, publishId.length) > 0) return
    // A returned dead letter is a later message than the one in the deduplication window.
    const recent = isOneOfSeveral ? sequence : intake.findRecent(publishId)
    if (recent === 0 || recent > sequence) continue
    owner.durability.check()
    await confirmFreed(owner, recent, committed(owner, appendRecord(owner, recent, 'freed')))
  }
}

/**
 * Frees a message's id, and appends a record of that to the log. Returns the record's sequence
 * number, or undefined if there is none. A full disk must not prevent a cancellation.
 */
function appendRecord(owner: TopicPart, sequence: number, kind: RecordKind): number | undefined {
  try {
    return owner.intake.appendRecordOf(sequence, kind)
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    return undefined
  }
}

/** Writes a record at once. Returns undefined if there is none, or the write has failed. */
function committed(owner: TopicPart, record: number | undefined): number | undefined {
  if (record === undefined) return undefined
  owner.commit()
  return owner.log.exists(record) ? record : undefined
}

/** Resolves once the id of a message is durably free: by its record, or else by `topic.json`. @throws {NotDurable} */
async function confirmFreed(
  owner: TopicPart,
  sequence: number,
  record: number | undefined,
): Promise<void> {
  if (record !== undefined && (await whenRecorded(owner, record, record + 1))) return
  freeWithoutRecord(owner, sequence)
  await owner.durability.confirm()
}

function freeWithoutRecord({ isExiting, removals, saver }: TopicPart, sequence: number): void {
  if (isExiting) return
  removals.free([[sequence, sequence + 1]])
  saver.saveState()
}
