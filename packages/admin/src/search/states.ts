// What one node's response says about a message, and which of several messages with an id counts.

import type { Cancelled, Reply, Status } from './members.ts'

/** A message that no channel has yet waits in its topic. */
export function isPending({
  stored,
  channels,
}: {
  readonly stored: boolean
  readonly channels: readonly { readonly state: string }[]
}): boolean {
  if (channels.length === 0) return stored
  return channels.some(({ state }) => state !== 'finished' && state !== 'dead')
}

/** A message that no channel has yet, as in a paused topic, is in neither list. */
export function wasWaiting({ cancelled, late }: Cancelled): boolean {
  return cancelled.length > 0 || late.length === 0
}

/**
 * Chooses among the messages that nodes know by one publish id: the pending ones, or else all, the
 * last to have ended first. Their order is kept unless each says when it ended.
 */
export function currentOf(all: readonly Reply<Status>[]): readonly Reply<Status>[] {
  const pending = all.filter(({ body }) => isPending(body))
  if (pending.length > 0) return pending
  if (all.some(({ body }) => endOf(body) === 0)) return all
  return all.toSorted((a, b) => endOf(b.body) - endOf(a.body))
}

function endOf({ channels, headers }: Status): number {
  const times = [headers?.['##dead_at'], ...channels.map(({ record }) => record?.finished)]
  return Math.max(...times.map((time) => Date.parse(String(time)) || 0))
}
