// Hot: the leader's side of forwarding.

import {
  checkRoomToReturn,
  PublishFailure,
  storedSequenceOf,
  type TopicPart,
  whenStored,
} from '@tsq/broker'

import * as json from '../../json-codec.ts'
import { type Refusal, REFUSALS, type Target } from '../peers/messages.ts'
import {
  BatchReader,
  DUPLICATE,
  KIND,
  NOT_FOUND,
  RESULT_BYTES,
  TAKEN,
  WAS_PENDING,
} from './batch.ts'

const NO_REFUSALS = json.toBytes(REFUSALS, [])
const OUTDATED = 'the topic was deleted, or its partition count is changing'

export interface AppendHost {
  /** Returns undefined if the target's layout has been replaced. If it throws, nothing has been appended. */
  find(target: Target): TopicPart | undefined
  /** Called before the batch is appended. @param senderCount counts a sender once for each run of its messages. */
  countBatch(senderCount: number): void
}

interface FoundTarget {
  readonly target: Target
  readonly part: TopicPart | undefined
}

/**
 * Appends a forwarded batch. Resolves to the response once the stream has the batch's messages, and
 * the originals of any duplicates among them.
 *
 * @throws {PublishFailure} if the outcome is unknown.
 */
export async function appendBatch(batch: Buffer, host: AppendHost): Promise<Buffer> {
  const targets: FoundTarget[] = []
  let count = 0
  let senderCount = 0
  let lastSender = -1
  for (const reader = new BatchReader(batch); reader.next();) {
    if (reader.kind === KIND.target) {
      const target = reader.target()
      targets.push({ target, part: host.find(target) })
      continue
    }
    count += 1
    if (reader.sender !== lastSender) senderCount += 1
    lastSender = reader.sender
  }
  host.countBatch(senderCount)
  const results = Buffer.allocUnsafe(count * RESULT_BYTES + NO_REFUSALS.length)
  const refusals: Refusal[] = []
  /**
   * After one refusal, the same sender's later messages get the same refusal, so that they cannot
   * overtake the refused message.
   */
  const refused = new Map<number, number>()
  /** For each log, the first message to wait for. */
  const awaited = new Map<TopicPart, number>()
  const full = refusedByFilters(batch, targets)
  let index = -1
  let at = 0
  for (const reader = new BatchReader(batch); reader.next();) {
    if (reader.kind === KIND.target) {
      index += 1
      continue
    }
    let result = refusals.length === 0 ? DUPLICATE : (refused.get(reader.sender) ?? DUPLICATE)
    const { target, part } = targets[index]!
    try {
      if (result === DUPLICATE && reader.kind !== KIND.withdrawn) {
        if (part === undefined) throw new PublishFailure('maintenance', OUTDATED)
        if (full !== undefined && isPublish(reader)) part.intake.refuseIf(full.get(reader.sender))
        const next = part.endSequence
        const from = publish(part, target, batch, reader)
        // A probe that finds no message may still append a record that frees an id, and that record
        // must be awaited too.
        const first = from ?? (part.endSequence > next ? next : Infinity)
        if (first < (awaited.get(part) ?? Infinity)) awaited.set(part, first)
        if (from === undefined) result = NOT_FOUND
        else if (isChecked(target, reader) && part.intake.wasTaken) result = TAKEN
        else if (reader.kind === KIND.withHeaders)
          result = storedSequenceOf(part, next) ?? DUPLICATE
        else if (part.endSequence > next) result = part.intake.sequenceFrom(next)
        if (reader.kind >= KIND.replacement) {
          const done = part.intake.tracked!.result
          // The response has one code for `running` and `changed`.
          if (done !== 'added' && done !== 'duplicate') result += WAS_PENDING
        }
      }
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
      // Senders share equal refusals, so that the response stays smaller than the batch.
      const known = refusals.findIndex(({ reason }) => reason === error.message)
      if (known < 0) refusals.push(refusalOf(error))
      result = known < 0 ? -refusals.length : -(known + 1)
      refused.set(reader.sender, result)
    }
    at = results.writeDoubleBE(result, at)
    at = results.writeUInt32BE(part?.idPrefixes[0] ?? 0, at)
  }
  const waits: Promise<void>[] = []
  for (const [{ intake, endSequence }, from] of awaited)
    waits.push(whenStored(intake, from, endSequence))
  await (waits.length === 1 ? waits[0] : Promise.all(waits))
  if (refusals.length > 0)
    return Buffer.concat([results.subarray(0, at), json.toBytes(REFUSALS, refusals)])
  results.set(NO_REFUSALS, at)
  return results
}

/**
 * Finds the senders for which a full channel would refuse one message after accepting an earlier
 * one, each with the reason. All messages of such a sender are refused, because both may belong to
 * one MPUB, and every retry would store the earlier message again.
 */
function refusedByFilters(
  batch: Buffer,
  targets: readonly FoundTarget[],
): Map<number, string> | undefined {
  if (targets.every(({ part }) => part?.intake.fullFilters() === undefined)) return undefined
  const full = targets.map(({ target, part }) =>
    target.channel === undefined ? part?.intake.fullFilters() : undefined,
  )
  const reasons = new Map<number, string>()
  const accepted = new Set<number>()
  let index = -1
  for (const reader = new BatchReader(batch); reader.next();) {
    const { kind, sender, start, end } = reader
    if (kind === KIND.target) index += 1
    if (!isPublish(reader)) continue
    const reason = full[index]?.refusalOf(batch, start, end, kind === KIND.withHeaders)
    if (reason === undefined) accepted.add(sender)
    else if (accepted.has(sender)) reasons.set(sender, reason)
  }
  return reasons
}

/** Whether a message's id is compared with the message that holds it. */
function isChecked({ channel }: Target, { kind }: BatchReader): boolean {
  return kind === KIND.probeWithHeaders || (kind === KIND.withHeaders && channel === undefined)
}

function isPublish({ kind }: BatchReader): boolean {
  return kind === KIND.plain || kind === KIND.withHeaders
}

/** Returns the first message to wait for; undefined for a probe that found nothing. */
function publish(
  part: TopicPart,
  { channel, isReturn }: Target,
  batch: Buffer,
  message: BatchReader,
): number | undefined {
  const { intake } = part
  const { kind, start, end, delayMs } = message
  if (kind === KIND.plainProbe || kind === KIND.probeWithHeaders) {
    return intake.findDuplicate(batch, start, end, kind === KIND.probeWithHeaders, delayMs)
  }
  if (kind >= KIND.replacement) {
    const isProbe = kind === KIND.replacementProbe
    const replacement = intake.replace(batch.subarray(start, end), delayMs, isProbe)
    return isProbe && replacement.result() === 'added' ? undefined : replacement.from
  }
  const hasHeaders = kind === KIND.withHeaders
  if (channel !== undefined) {
    if (isReturn === true) checkRoomToReturn(part, channel, end - start)
    return intake.publishFor(channel, batch.subarray(start, end), hasHeaders)
  }
  return hasHeaders
    ? intake.publishWithHeaders(batch, start, end, delayMs)
    : intake.publish(batch, start, end, delayMs)
}

function refusalOf({ message, reason }: PublishFailure): Refusal {
  const isMaintenance = reason === 'maintenance' || undefined
  return { reason: message, isFull: reason === 'full', isMaintenance }
}
