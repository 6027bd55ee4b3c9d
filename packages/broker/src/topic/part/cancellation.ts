// Removes one message from the channels of a log. See docs/dev/jobs.md#cancelling-a-job.

import type { ChannelName } from '@tsq/protocol'

import type { ChannelLog } from '../../channel/channel-log.ts'
import { isSkipped } from '../../channel/filter/lookup.ts'
import { isWaiting } from '../../channel/operations/dropping.ts'
import { type CallKey, callKeyOf } from '../../dedupe/call-keys.ts'
import type { RecordKind } from '../../dedupe/directives.ts'
import { keepsIds } from '../../dedupe/id-keepers.ts'
import { isForAnother, singleChannelMarkerOf } from '../../log/single-channel.ts'
import { NotDurable } from '../../part/durability.ts'
import { recordUnreleased } from '../../part/unreleased-records.ts'
import { whenRecorded } from '../../publishing/emptied-ids.ts'
import { SETTLED } from '../../window/cells.ts'
import { confirmChannels } from './confirming.ts'
import type { PartCore } from './core.ts'
import { isSufficient, recordChange, unlessRefused } from './recording.ts'
import { dropUnreleased } from './unreleased.ts'

export interface Cancelled {
  /** The channels that will not deliver or redeliver the message. */
  readonly cancelled: readonly ChannelName[]
  /**
   * The channels for which the cancellation came too late, because they have settled the message or
   * have it in flight.
   */
  readonly late: readonly ChannelName[]
}

/** A call that `repeatOf` is to recognize, if it removes the message from the caller's channel. */
export interface CancelCall {
  readonly token: string
  /** Undefined if a removal from any channel, or from the topic, counts. */
  readonly channel?: ChannelName | undefined
}

/**
 * Cancels a message whose run was told to stop and has ended, unless that run has finished it. Nobody
 * waits for this, because the last checkpoint has the stop, from which a restart would cancel it again.
 */
export async function cancelStopped(
  owner: PartCore,
  channel: ChannelLog,
  sequence: number,
): Promise<void> {
  const isStored = sequence >= owner.log.firstSequence && owner.log.exists(sequence)
  if (!isStored || channel.view().window.stateOf(sequence) === SETTLED) return
  try {
    await cancelIn(owner, sequence, false, undefined)
  } catch (error) {
    if (!(error instanceof NotDurable)) throw error
  }
}

/** The caller has checked that the log has the message, and can keep the change. */
export async function cancelIn(
  owner: PartCore,
  sequence: number,
  isDryRun: boolean,
  call: CancelCall | undefined,
): Promise<Cancelled | undefined> {
  const due = owner.log.dueMsOf(sequence)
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
    const isGone = freesId(owner, sequence, cancelled, late)
    const isForCaller = call?.channel === undefined || namesOf(cancelled).includes(call.channel)
    const key = isForCaller ? callKeyOf(call?.token) : undefined
    if (isGone) await removeEverywhere(owner, sequence, cancelled, key)
    else await removeFromSome(owner, sequence, cancelled, late, key)
  } else if (!isDryRun) {
    // This cancellation may be late only because of an earlier cancellation that is not durable
    // yet. Wait for that one, or a crash could undo what this response reports.
    await owner.durability.confirm()
  }
  // Report "no such message" here, because two empty lists would mean that the message was still
  // waiting in its topic.
  if (isReleased && excluded.length > 0 && excluded.length === channels.length) return undefined
  return { cancelled: namesOf(cancelled), late: namesOf(late) }
}

/** Removing only a copy, such as an archiver's, leaves the id of a job that has run taken. */
function freesId(
  owner: PartCore,
  sequence: number,
  cancelled: readonly ChannelLog[],
  late: readonly ChannelLog[],
): boolean {
  const isCopy = (one: ChannelLog): boolean => !one.isEphemeral && !keepsIds(owner, one)
  if (cancelled.length > 0 && cancelled.every(isCopy)) return false
  return late.every((one) => one.isEphemeral || isCopy(one) || !one.admin.isPending(sequence))
}

/**
 * Removes a message from `channels`, when no other channel has it pending, and resolves once that
 * is durable. The first write is the cancellation's record in the log, or else `topic.json`. After a
 * crash, either write is enough to remove the message from all its channels and to free its id.
 */
function removeEverywhere(
  owner: PartCore,
  sequence: number,
  channels: readonly ChannelLog[],
  call: CallKey | undefined,
): Promise<void> {
  const record = appendRecord(owner, sequence, 'cancelled', call)
  // Rely on the record alone only if the topic is releasing messages. A paused topic withholds the
  // record, and may drop what it withholds.
  const isReleased = sequence < owner.releasedSequence && !owner.isWithholding
  if (record !== undefined && owner.intake.tracked !== undefined && isReleased)
    return removeByRecord(owner, sequence, channels, record)
  return removeBySaving(owner, sequence, channels, true, committed(owner, record))
}

/**
 * Removes a message from `channels`, while it runs in one of the `late` channels and so keeps its
 * id. The checkpoints confirm that. A record is needed only to keep the call's token.
 */
async function removeFromSome(
  owner: PartCore,
  sequence: number,
  channels: readonly ChannelLog[],
  late: readonly ChannelLog[],
  call: CallKey | undefined,
): Promise<void> {
  const change = { kind: 'cancelled', spared: late.map(({ name }) => name) } as const
  const record = committed(owner, call && recordChange(owner, sequence, change, call))
  await Promise.all([
    removeBySaving(owner, sequence, channels, false, undefined),
    record !== undefined && isSufficient(owner, record),
  ])
}

/**
 * Cancels a message with only a record in the log, which costs as much as a publish. This is the
 * usual case for a job; see `RecordedChanges`.
 */
async function removeByRecord(
  owner: PartCore,
  sequence: number,
  channels: readonly ChannelLog[],
  record: number,
): Promise<void> {
  for (const { admin } of channels) admin.cancel([sequence])
  owner.recorded.addCancellation({ sequence, record, channels })
  if (await isSufficient(owner, record)) return
  freeWithoutRecord(owner, sequence)
  await confirmChannels(owner, channels)
}

/**
 * Cancels a message by saving `topic.json` and the channels' checkpoints.
 *
 * @param record the cancellation's record in the log, if there is one. It has been written already.
 */
async function removeBySaving(
  owner: PartCore,
  sequence: number,
  channels: readonly ChannelLog[],
  isGone: boolean,
  record: number | undefined,
): Promise<void> {
  const { intake, log, moves, removals, durability } = owner
  const isReleased = sequence < owner.releasedSequence
  const isTracked = intake.tracked !== undefined
  const waits: Promise<unknown>[] = []
  // With `track_ids`, a restart finds the record and frees the id, which saves a write of
  // `topic.json`.
  const freesByRecord = isTracked && record !== undefined
  if (freesByRecord && intake.syncsAcks) moves.add(sequence, log, record)
  if (isGone && !freesByRecord) removals.free([[sequence, sequence + 1]])
  if (isReleased) {
    for (const { admin } of channels) admin.cancel([sequence])
    removals.cancelledIn(channels, sequence)
  } else {
    intake.tracked?.pending.dropChildrenOf([sequence], log, [sequence, sequence + 1])
    recordUnreleased(owner, [sequence], 'cancelled')
    waits.push(
      durability.confirm(new Promise<void>((resolve) => dropUnreleased(owner, sequence, resolve))),
    )
  }
  // With `track_ids`, save the channels even for an unreleased message: it may have replaced an
  // earlier message, and until the channels are saved, nothing else on disk shows that removal.
  // Those checkpoints are urgent, because an application cancels jobs while a user waits.
  if (isReleased || isTracked) waits.push(confirmChannels(owner, channels, isTracked))
  if (record !== undefined) waits.push(confirmFreed(owner, sequence, record))
  await Promise.all(waits)
}

/** Frees a message's id, and resolves once that is durable. @throws {NotDurable} */
export function freeId(owner: PartCore, sequence: number): Promise<void> {
  return confirmFreed(owner, sequence, committed(owner, appendRecord(owner, sequence, 'freed')))
}

/**
 * Frees a message's id, and appends a record of that to the log. Returns the record's sequence
 * number, or undefined if no record was appended. A refused append is no error, because a full disk
 * must not prevent a cancellation.
 */
function appendRecord(
  { intake }: PartCore,
  sequence: number,
  kind: RecordKind,
  call?: CallKey,
): number | undefined {
  return unlessRefused(() => intake.appendRecordOf(sequence, kind, call))
}

/**
 * Writes a record at once, and returns its sequence number. Returns undefined if there is no
 * record, or the write has failed.
 */
function committed(owner: PartCore, record: number | undefined): number | undefined {
  if (record === undefined) return undefined
  owner.commit()
  return owner.log.exists(record) ? record : undefined
}

/** Resolves once the id of a message is durably free: by its record, or else by `topic.json`. @throws {NotDurable} */
async function confirmFreed(
  owner: PartCore,
  sequence: number,
  record: number | undefined,
): Promise<void> {
  const freed = [[sequence, sequence + 1]] as const
  if (record !== undefined && (await whenRecorded(owner, record, record + 1, freed))) return
  freeWithoutRecord(owner, sequence)
  await owner.durability.confirm()
}

function freeWithoutRecord({ isExiting, removals, saver }: PartCore, sequence: number): void {
  if (isExiting) return
  removals.free([[sequence, sequence + 1]])
  saver.saveState()
}
