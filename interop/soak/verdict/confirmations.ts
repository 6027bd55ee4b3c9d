// Judges by docs/guarantees.md whether nsqd has kept what it confirmed to the HTTP clients: a publish,
// a finish or a cancellation. It uses no code of tsq.

import type { Interval } from '../../partitions/limping/verdict/pauses.ts'
import {
  type HttpDelivery,
  type HttpMessage,
  type HttpRecord,
  LOCAL_TOPIC,
  overlaps,
  PARTITIONED_TOPIC,
  type Violation,
} from './record.ts'

/** The default of `--sync-timeout`, and a second for each of the two syncs that the guarantee adds. */
const UNSYNCED_MS = 4_000

/** The violations of the kind `loss` mean something only once the channels are drained. */
export function judgeConfirmations(record: HttpRecord): Violation[] {
  return record.messages.flatMap((message) => [
    ...lostPublish(message, record),
    ...undoneFinishes(message, record),
    ...undoneCancellation(message, record),
  ])
}

/** The confirmations that a run must have had from the new release, or it has not tested them. */
export function missingConfirmations({ messages, upgradedMs }: HttpRecord): string[] {
  const isNew = (request: Interval | undefined): boolean =>
    request !== undefined && request.endMs > upgradedMs
  return [LOCAL_TOPIC, PARTITIONED_TOPIC].flatMap((topic) => {
    const ofTopic = messages.filter((message) => message.topic === topic)
    const hasFinish = ofTopic.some(({ deliveries }) => deliveries.some((one) => isNew(one.finish)))
    const hasCancellation = ofTopic.some(({ cancellation }) => isNew(cancellation))
    return [
      ...(hasFinish ? [] : [`a finish in ${topic}`]),
      ...(hasCancellation ? [] : [`a cancellation in ${topic}`]),
    ]
  })
}

/** Whether the message must be delivered. */
export function mustArrive(message: HttpMessage, record: HttpRecord): boolean {
  const { sentMs, acknowledgedMs, mayBeCancelled } = message
  if (acknowledgedMs === undefined || mayBeCancelled === true) return false
  return !wasUnsynced(message, { startMs: sentMs, endMs: acknowledgedMs }, Infinity, record)
}

function lostPublish(message: HttpMessage, record: HttpRecord): Violation[] {
  if (message.deliveries.length > 0 || !mustArrive(message, record)) return []
  const text = `${message.id} was acknowledged by machine ${message.machine}, and never delivered`
  return [{ kind: 'loss', atMs: message.sentMs, text }]
}

/**
 * A delivery may have been on its way when another one's finish was confirmed. So it counts only if
 * the consumer has asked for it after the confirmation, or if its own finish is confirmed as well.
 */
function undoneFinishes(message: HttpMessage, record: HttpRecord): Violation[] {
  return message.deliveries.flatMap((again): Violation[] => {
    const isUndone = ({ finish }: HttpDelivery): boolean =>
      finish !== undefined &&
      finish.endMs < (again.finish?.endMs ?? again.startMs) &&
      !wasUnsynced(message, finish, again.endMs, record)
    const first = message.deliveries.find(isUndone)
    if (first === undefined) return []
    const text = `${message.id} was delivered by machine ${again.machine}, although machine ${first.machine} had confirmed its finish`
    return [{ kind: 'undone', atMs: again.endMs, text }]
  })
}

function undoneCancellation(message: HttpMessage, record: HttpRecord): Violation[] {
  const { id, machine, cancellation, deliveries } = message
  const [first] = deliveries
  if (cancellation === undefined || first === undefined) return []
  if (wasUnsynced(message, cancellation, first.endMs, record)) return []
  const text = `${id} was delivered by machine ${first.machine}, although machine ${machine} had confirmed its cancellation`
  return [{ kind: 'undone', atMs: first.endMs, text }]
}

/**
 * With `--ack-after=write`, a local topic loses what its machine has not synced when the power or
 * the disk fails. It loses nothing when nsqd is killed, and a partitioned topic loses nothing at all.
 *
 * @param seenMs when the loss was seen. A later failure does not explain it.
 */
function wasUnsynced(
  { topic, machine }: HttpMessage,
  request: Interval,
  seenMs: number,
  { syncFailures }: HttpRecord,
): boolean {
  const unsynced = { startMs: request.startMs, endMs: request.endMs + UNSYNCED_MS }
  return (
    topic === LOCAL_TOPIC &&
    syncFailures.some(
      (one) => one.machine === machine && one.startMs < seenMs && overlaps(one, unsynced),
    )
  )
}
