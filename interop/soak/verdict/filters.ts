// Judges the channels that have a filter. It uses no code of tsq.

import type { Key } from '../../partitions/limping/verdict/pauses.ts'
import { judgeMessages, type TimedEvent } from './messages.ts'
import type { Fault, Violation } from './record.ts'

/** Its consumer has finished it at once. */
interface Delivery {
  readonly id: string
  readonly key: string
  readonly messageId: string
  readonly atMs: number
}

export interface FilteredChannel {
  readonly name: string
  readonly matches: (key: string) => boolean
  /** It must get every matching message that was first sent after this time, and may get earlier ones. */
  readonly fromMs: number
  readonly deliveries: Delivery[]
}

/** A filtered channel gets no other messages than the matching ones, and those by the rules of any channel. */
export function judgeFiltered(
  { name: channel, matches, fromMs, deliveries }: FilteredChannel,
  history: readonly TimedEvent[],
  faults: readonly Fault[],
): Violation[] {
  const notOwed = new Set(
    history
      .filter((event) => event.type === 'sent' && (event.atMs <= fromMs || !matches(event.key)))
      .map(({ id }) => id),
  )
  const published = history.filter((event) => !('channel' in event))
  const consumed = deliveries.flatMap(({ id, messageId, atMs }): TimedEvent[] => [
    { type: 'delivered', id, channel, messageId, node: 'the load balancer', atMs },
    { type: 'finished', id, channel, atMs },
  ])
  const owed = [...published, ...consumed]
    .filter(({ id }) => !notOwed.has(id))
    .toSorted((a, b) => a.atMs - b.atMs)
  const unwanted = deliveries
    .filter(({ key }) => !matches(key))
    .map(({ id, atMs }): Violation => ({
      kind: 'unwanted',
      atMs,
      text: `${id} does not match the filter of ${channel}`,
    }))
  return [...unwanted, ...judgeMessages(owed, [channel], faults)]
}

/** The keys with only the messages that the channel must get, and the times at which it first did. */
export function owedKeys(
  { name, matches, fromMs, deliveries }: FilteredChannel,
  keys: readonly Key[],
): Key[] {
  const firstMs = new Map(deliveries.toReversed().map(({ id, atMs }) => [id, atMs]))
  return keys
    .filter((key) => matches(key.name))
    .map((key) => {
      const messages = key.messages.map(({ sentMs, acknowledgedMs }, i) => {
        const atMs = firstMs.get(`${key.name}/${i}`)
        return {
          sentMs,
          acknowledgedMs,
          finishedMs: new Map(atMs === undefined ? [] : [[name, atMs]]),
        }
      })
      return {
        name: key.name,
        producer: key.producer,
        messages: messages.filter(({ sentMs }) => sentMs > fromMs),
      }
    })
}
