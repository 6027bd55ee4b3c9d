// The decision of the broker's `TrackedPublishes`, for an id that several partitions may know.

import type { Intent } from '@tsq/broker'

import type { FoundId } from './formats.ts'

export interface Plan {
  /** `forward` leaves the result to the shard. The others are results, and store nothing. */
  readonly step: 'forward' | 'duplicate' | 'running'
  readonly shard: number
  /** The messages in other shards that lose the id, once `shard` has their successor. */
  readonly superseded: readonly FoundId[]
}

/**
 * @param keyShard the shard of the message's key.
 * @param wantsResult whether a replacement of a running message is left out instead of added.
 */
export function planFor(
  intent: Intent,
  keyShard: number,
  wantsResult: boolean,
  found: readonly FoundId[],
): Plan {
  const holders = found.filter(({ holder }) => holder !== undefined)
  const elsewhere = holders.filter(({ shard }) => shard !== keyShard)
  const forwardTo = (shard: number): Plan => ({
    step: 'forward',
    shard,
    superseded: holders.filter((one) => one.shard !== shard),
  })

  const first = found.find(({ applied }) => applied !== undefined)
  if (first !== undefined) {
    // This is a retry. The first attempt may have been interrupted before its removals.
    const superseded = holders.filter(({ holder }) => first.applied!.includes(holder!))
    return { step: 'duplicate', shard: first.shard, superseded }
  }
  if (intent.action === 'add') {
    const original = elsewhere.find(({ isPending }) => isPending || !intent.reusesId)
    if (original === undefined) return forwardTo(keyShard)
    return { step: 'duplicate', shard: original.shard, superseded: [] }
  }
  if (intent.action === 'cancel')
    return forwardTo((holders.find(({ isPending }) => isPending) ?? holders[0])?.shard ?? keyShard)
  // A channel can postpone a message only for a run in its own log.
  const awaited = holders.find((one) => one.hasReplacedRun || (one.isRunning && intent.waitsForRun))
  if (awaited !== undefined) return forwardTo(awaited.shard)
  const running = elsewhere.find(({ isRunning }) => isRunning)
  if (running === undefined || !wantsResult) return forwardTo(keyShard)
  return { step: 'running', shard: running.shard, superseded: [] }
}
