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

/** Keeps the events of the messages that were first sent at or after position `start`. */
export function sentSince(history: readonly ClientEvent[], start: number): ClientEvent[] {
  const earlier = new Set(history.slice(0, start).map(({ id }) => id))
  return history.slice(start).filter(({ id }) => !earlier.has(id))
}
