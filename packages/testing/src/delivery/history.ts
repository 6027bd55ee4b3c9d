// Checks a recorded history of client events. It knows nothing of nodes, partitions or faults.

import { DeliveryChecker, type Violations } from './delivery-checker.ts'

const EXAMPLES = 5

/**
 * One observation by a client. `id` is the business id in the message body; `messageId` is the id that nsqd assigned.
 *
 * A history lists events in an order that respects causality: `sent` and `finished` are recorded before the client is
 * told to act, the others after it has reported them.
 */
export type ClientEvent =
  | { readonly type: 'sent'; readonly id: string; readonly key: string; readonly node: string }
  | { readonly type: 'acknowledged'; readonly id: string; readonly node: string }
  /** The outcome is unknown: the message may have been stored. */
  | { readonly type: 'failed'; readonly id: string; readonly node: string; readonly reason: string }
  | {
      readonly type: 'delivered'
      readonly id: string
      readonly channel: string
      readonly messageId: string
      readonly node: string
      /** Whether operators, and no fault, were changing the cluster. */
      readonly isPlanned?: boolean
    }
  | { readonly type: 'finished'; readonly id: string; readonly channel: string }

/** Histories have no due times or process exits, and their message ids come from several nodes. */
type Kind = Exclude<keyof Violations, 'early' | 'resurrected' | 'reusedId'>

export interface DeliveryCheck {
  readonly acknowledged: number
  /** Publishes of an id that had been sent before. */
  readonly resent: number
  readonly failedPublishes: number
  /** Deliveries of an id that the channel had received before, which at-least-once delivery allows. */
  readonly redelivered: number
  readonly violations: Pick<Violations, Kind>
}

/** @param history must extend to the point where the channels were drained. */
export function checkHistory(
  history: readonly ClientEvent[],
  channels: readonly string[],
): DeliveryCheck {
  const checker = new DeliveryChecker<string>(channels)
  for (const event of history) {
    if (event.type === 'sent') checker.send(event.id, event)
    else if (event.type === 'acknowledged') checker.acknowledge(event.id)
    else if (event.type === 'delivered') checker.deliver(event.channel, event.id, event)
    else if (event.type === 'finished') checker.finish(event.channel, event.id)
  }
  const { lost, storedTwice, outOfOrder, overlapping, unexpected } = checker.violations()
  return {
    acknowledged: checker.acknowledged,
    resent: checker.resent,
    failedPublishes: history.filter(({ type }) => type === 'failed').length,
    redelivered: checker.redelivered,
    violations: { lost, storedTwice, outOfOrder, overlapping, unexpected },
  }
}

export function countViolations({ violations }: DeliveryCheck): Record<Kind, number> {
  const counts = Object.entries(violations).map(([kind, all]) => [kind, all.length])
  return Object.fromEntries(counts) as Record<Kind, number>
}

/** The first few violations of each kind; empty if there is none. */
export function describeViolations({ violations }: DeliveryCheck): string[] {
  return Object.values(violations).flatMap((all) => all.slice(0, EXAMPLES))
}

/** Keeps the events of the messages that were first sent at or after position `start`. */
export function sentSince(history: readonly ClientEvent[], start: number): ClientEvent[] {
  const earlier = new Set(history.slice(0, start).map(({ id }) => id))
  return history.slice(start).filter(({ id }) => !earlier.has(id))
}
