// Judges the local topic by what docs/guarantees.md promises for a node without replication, apart
// from durability, which confirmations.ts judges. It uses no code of tsq.
//
// A local topic depends only on its own nsqd and disk. No fault of NATS, of the network between the
// machines or of another machine excuses anything.

import type { Interval, Pause } from '../../partitions/limping/verdict/pauses.ts'
import { mustArrive } from './confirmations.ts'
import {
  type HttpMessage,
  type HttpRecord,
  LOCAL_TOPIC,
  type MachineInterval,
  overlaps,
  type Violation,
} from './record.ts'

/** Everything but durability and progress. */
export function judgeLocalTopic(record: HttpRecord): Violation[] {
  const messages = record.messages.filter(({ topic }) => topic === LOCAL_TOPIC)
  return [
    ...messages.flatMap(foreignDeliveries),
    ...overtakings(messages, record),
    ...unexplainedFailures(record),
  ]
}

/** The time for which each message was due and its node was working, until its first delivery. */
export function localPauses(record: HttpRecord, nowMs: number): Pause[] {
  return record.messages
    .filter((message) => message.topic === LOCAL_TOPIC && mustArrive(message))
    .map(({ id, machine, sentMs, delayMs, deliveries }) => {
      const endMs = deliveries[0]?.endMs ?? nowMs
      const startMs = Math.min(sentMs + delayMs, endMs)
      // The times before, between and after the disruptions count apart.
      let netMs = 0
      let fromMs = startMs
      for (const one of disruptionsOf(machine, { startMs, endMs }, record)) {
        netMs = Math.max(netMs, one.startMs - fromMs)
        fromMs = Math.max(fromMs, one.endMs)
      }
      return { subject: id, startMs, endMs, netMs: Math.max(netMs, endMs - fromMs) }
    })
}

function foreignDeliveries({ id, machine, deliveries }: HttpMessage): Violation[] {
  return deliveries
    .filter((delivery) => delivery.machine !== machine)
    .map((delivery) => ({
      kind: 'unwanted',
      atMs: delivery.endMs,
      text: `${id} was published to machine ${machine}, and delivered by machine ${delivery.machine}`,
    }))
}

/** A disruption can lose the response with a message's first delivery, and later messages then go ahead. */
function overtakings(messages: readonly HttpMessage[], record: HttpRecord): Violation[] {
  /** By machine, the message that has arrived last among those published so far. */
  const latest = new Map<number, HttpMessage>()
  return messages.flatMap((message): Violation[] => {
    const { id, machine, sentMs, acknowledgedMs, delayMs, deliveries } = message
    const [first] = deliveries
    if (first === undefined || acknowledgedMs === undefined || delayMs > 0) return []
    const earlier = latest.get(machine)
    const other = earlier?.deliveries[0]
    if (other !== undefined && (first.endMs - other.endMs || first.position - other.position) < 0) {
      const text = `${id} was delivered before ${earlier!.id}`
      return [{ kind: 'order', atMs: first.endMs, text }]
    }
    if (disruptionsOf(machine, { startMs: sentMs, endMs: first.endMs }, record).length === 0)
      latest.set(machine, message)
    return []
  })
}

function unexplainedFailures(record: HttpRecord): Violation[] {
  return record.failures
    .filter(({ topic }) => topic === LOCAL_TOPIC)
    .filter((failure) => disruptionsOf(failure.machine, failure, record).length === 0)
    .map(({ machine, endMs, text }) => ({
      kind: 'answer',
      atMs: endMs,
      text: `${text}, although the nsqd and the disk of machine ${machine} were working`,
    }))
}

function disruptionsOf(machine: number, during: Interval, record: HttpRecord): MachineInterval[] {
  return record.disruptions.filter((one) => one.machine === machine && overlaps(one, during))
}
