import type { ChannelName } from '@tsq/protocol'

import type { RecordKind } from '../dedupe/directives.ts'
import { checkedSequenceOf, sequenceOf } from '../history/positions.ts'
import { isForAnother, singleChannelMarkerOf } from '../log/single-channel.ts'
import { PublishFailure } from '../log/outcomes.ts'
import { whenRecorded } from '../publishing/emptied-ids.ts'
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
 * Removes a message from every channel in which it is waiting. Resolves once the removal would survive a crash, or to
 * undefined if there is no such message, or every channel's filter has skipped it.
 */
export async function cancelMessage(
  topic: Topic,
  id: string,
  isDryRun = false,
): Promise<Cancelled | undefined> {
  for (const owner of topic.parts) {
    const sequence = checkedSequenceOf(owner, id)
    if (sequence === undefined) continue
    // Writing the record commits this turn's publishes, which may replace or release the message.
    if (owner.intake.isDirty && owner.intake.deduplicates) owner.commit()
    const { log } = owner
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
async function remove(
  owner: TopicPart,
  sequence: number,
  channels: readonly ChannelLog[],
  isGone: boolean,
): Promise<void> {
  const { intake, log, moves, removals } = owner
  const record = isGone ? writeRecord(owner, sequence, 'cancelled') : undefined
  const isReleased = sequence < owner.releasedSequence
  const isTracked = intake.tracked !== undefined
  const waits: Promise<unknown>[] = []
  // Applications cancel many jobs, and opening their log finds the records. That spares a write.
  const isRecordEnough = isTracked && record !== undefined
  if (isRecordEnough && intake.syncsAcks) moves.add(sequence, log, record)
  if (isGone && !isRecordEnough) removals.free([[sequence, sequence + 1]])
  if (isReleased) {
    for (const { admin } of channels) admin.cancel([sequence])
    if (isRecordEnough) removals.omit(sequence)
    else removals.cancelledIn(channels, sequence)
  } else {
    recordUnreleased(owner, [sequence], 'cancelled')
    waits.push(new Promise<void>((resolve) => owner.dropUnreleased(sequence, resolve)))
  }
  // An unreleased message may be the only record of a replacement, until the channels are saved.
  if (isReleased || isTracked) waits.push(saved(owner, channels))
  if (record !== undefined) waits.push(confirmRecord(owner, sequence, record))
  await Promise.all(waits)
}

/**
 * With `track_ids`, frees the id of a message whose dead letter was dropped, as a cancellation
 * would. The id stays taken if it is pending, or if a later message has used it.
 *
 * @param publishId in canonical form.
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
    const record = writeRecord(owner, recent, 'freed')
    if (record === undefined) freeWithoutRecord(owner, recent)
    else await confirmRecord(owner, recent, record)
  }
}

function saved(owner: TopicPart, channels: readonly ChannelLog[]): Promise<unknown> {
  const all = channels.map(
    (channel) => new Promise<void>((resolve) => channel.checkpoints.onceDurable(resolve)),
  )
  // An application cancels its jobs while a user waits.
  if (owner.intake.tracked !== undefined)
    for (const channel of channels) owner.channelAwaitsSave(channel)
  return Promise.all(all)
}

/**
 * Frees a message's id, and writes a record of that to the log at once. Returns the record's sequence
 * number, or undefined if there is none. A full disk must not prevent a cancellation.
 */
function writeRecord(owner: TopicPart, sequence: number, kind: RecordKind): number | undefined {
  try {
    const record = owner.intake.appendRecordOf(sequence, kind)
    if (record === undefined) return undefined
    owner.commit()
    return owner.log.exists(record) ? record : undefined
  } catch (error) {
    if (!(error instanceof PublishFailure)) throw error
    return undefined
  }
}

async function confirmRecord(owner: TopicPart, sequence: number, record: number): Promise<void> {
  if (!(await whenRecorded(owner, record, record + 1))) freeWithoutRecord(owner, sequence)
}

function freeWithoutRecord({ isExiting, removals, saver }: TopicPart, sequence: number): void {
  if (isExiting) return
  removals.free([[sequence, sequence + 1]])
  saver.saveState()
}
