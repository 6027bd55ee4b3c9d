// What one node's response says about a message, and which of several messages with an id counts.

import type { Cancelled, Reply, Status } from './members.ts'

const ENDED: ReadonlySet<string> = new Set(['finished', 'finished_or_removed', 'dead'])

/**
 * Whether the message can still run. A stored message that no channel has yet is pending, because
 * it waits in its topic.
 */
export function isPending({
  stored,
  channels,
}: {
  readonly stored: boolean
  readonly channels: readonly { readonly state: string }[]
}): boolean {
  if (channels.length === 0) return stored
  return channels.some(({ state }) => !ENDED.has(state))
}

/**
 * Whether a cancellation found the message waiting. A message that no channel has yet, as in a
 * paused topic, is in neither list.
 */
export function wasWaiting({ cancelled, late }: Cancelled): boolean {
  return cancelled.length > 0 || late.length === 0
}

/**
 * Chooses among the messages that nodes know by one publish id. Returns the pending messages if
 * there are any, and otherwise all messages, the latest first. The result must not depend on the
 * order of the nodes, which differs among clients. The Python and Go libraries have the same rule.
 */
export function currentOf(all: readonly Reply<Status>[]): readonly Reply<Status>[] {
  const pending = all.filter(({ body }) => isPending(body))
  if (pending.length > 0) return pending
  // In a tie a dead message counts as the earlier one, so that a retry cannot run it after its
  // successor.
  return all.toSorted(
    ({ body: a }, { body: b }) => timeOf(b) - timeOf(a) || Number(isDead(a)) - Number(isDead(b)),
  )
}

/**
 * When a message ended, or else when it was published. Messages with one id never overlap, so
 * either time orders them. A message without any known time sorts as the latest, since it may be.
 */
function timeOf(status: Status): number {
  const { channels, headers, published = Number.MAX_SAFE_INTEGER } = status
  const ends = [
    isDead(status) && headers?.['##dead_at'],
    ...channels.map(({ record }) => record?.finished),
  ]
  return Math.max(...ends.map((time) => Date.parse(String(time)) || 0)) || published
}

function isDead({ channels }: Status): boolean {
  return channels.some(({ state }) => state === 'dead')
}
