// Judges by docs/guarantees.md whether nsqd has kept what it confirmed to the HTTP clients: a publish,
// a finish or a cancellation. It uses no code of tsq.

import type { Interval } from '../../partitions/limping/verdict/pauses.ts'
import {
  type HttpDelivery,
  type HttpMessage,
  type HttpRecord,
  LOCAL_TOPIC,
  PARTITIONED_TOPIC,
  type Violation,
} from './record.ts'

/** The violations of the kind `loss` mean something only once the channels are drained. */
export function judgeConfirmations(record: HttpRecord): Violation[] {
  return record.messages.flatMap((message) => [
    ...lostPublish(message),
    ...undoneFinishes(message),
    ...undoneCancellation(message),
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
export function mustArrive({ acknowledgedMs, mayBeCancelled }: HttpMessage): boolean {
  return acknowledgedMs !== undefined && mayBeCancelled !== true
}

function lostPublish(message: HttpMessage): Violation[] {
  if (message.deliveries.length > 0 || !mustArrive(message)) return []
  const text = `${message.id} was acknowledged by machine ${message.machine}, and never delivered`
  return [{ kind: 'loss', atMs: message.sentMs, text }]
}

/**
 * A delivery may have been on its way when another one's finish was confirmed. So it counts only if
 * the consumer has asked for it after the confirmation, or if its own finish is confirmed as well.
 */
function undoneFinishes(message: HttpMessage): Violation[] {
  return message.deliveries.flatMap((again): Violation[] => {
    const isUndone = ({ finish }: HttpDelivery): boolean =>
      finish !== undefined && finish.endMs < (again.finish?.endMs ?? again.startMs)
    const first = message.deliveries.find(isUndone)
    if (first === undefined) return []
    const text = `${message.id} was delivered by machine ${again.machine}, although machine ${first.machine} had confirmed its finish`
    return [{ kind: 'undone', atMs: again.endMs, text }]
  })
}

function undoneCancellation(message: HttpMessage): Violation[] {
  const { id, machine, cancellation, deliveries } = message
  const [first] = deliveries
  if (cancellation === undefined || first === undefined) return []
  const text = `${id} was delivered by machine ${first.machine}, although machine ${machine} had confirmed its cancellation`
  return [{ kind: 'undone', atMs: first.endMs, text }]
}
