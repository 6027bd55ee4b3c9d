import assert from 'node:assert/strict'

import type { ChannelValues } from '../../src/settings/table.ts'

export interface Sized {
  readonly tenant: string | undefined
  readonly order: string | undefined
  readonly frameBytes: number
}

/** Checks that `drop_largest` has dropped as much as necessary, and only from keys that used most of the limit. */
export function assertLargestLost(
  settings: ChannelValues,
  kept: readonly Sized[],
  dropped: readonly Sized[],
): void {
  const { messages, bytes } = settings.maxDepth
  const limit = Math.min(messages, bytes)
  const sizeOf = ({ frameBytes }: Sized): number => (bytes < Infinity ? frameBytes : 1)
  const sum = (some: readonly Sized[]): number =>
    some.reduce((total, one) => total + sizeOf(one), 0)
  const key = settings.fairBy === 'off' ? 'order' : 'tenant'
  const like = (one: Sized, all: readonly Sized[]): Sized[] =>
    all.filter((other) => other[key] === one[key])
  assert.ok(sum(kept) <= limit, `${sum(kept)} exceeds max_depth`)
  if (dropped.length === 0) return
  assert.ok(sum(kept) + Math.max(...dropped.map(sizeOf)) > limit, 'too much was dropped')
  const largest = Math.max(...kept.map((one) => sum(like(one, kept))))
  for (const one of dropped) {
    const used = sum(like(one, kept)) + Math.max(...like(one, dropped).map(sizeOf))
    assert.ok(
      used >= largest,
      `${one[key]} lost a message at ${used}, while another key keeps ${largest}`,
    )
  }
}
