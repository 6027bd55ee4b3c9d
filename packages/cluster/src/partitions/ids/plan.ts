// The decision of the broker's `TrackedPublishes`, for a replacement or cancellation whose id
// several partitions may know.

import type { Intent } from '@tsq/broker'

import type { FoundId } from './formats.ts'

export interface Plan {
  /**
   * `forward` and `retry` leave the result to the shard. `running` is a result, and stores nothing. As
   * in the response to a batch, it also stands for `changed`.
   */
  readonly step: 'forward' | 'retry' | 'running'
  readonly shard: number
  /** The messages in other shards that lose the id, once `shard` has their successor. */
  readonly superseded: readonly FoundId[]
  /** Set for the replacement of a message in another shard. `shard` must store it without conditions. */
  readonly isDecided?: true
}

/**
 * @param keyShard the shard of the message's key.
 * @param wantsResult whether an update of a running message is left out instead of added.
 */
export function planFor(
  intent: Intent,
  keyShard: number,
  wantsResult: boolean,
  found: readonly FoundId[],
): Plan {
  const holders = found.filter(({ holder }) => holder !== undefined)
  const forwardTo = (shard: number): Plan => ({
    step: 'forward',
    shard,
    superseded: holders.filter((one) => one.shard !== shard),
  })

  const first = found.find(({ applied }) => applied !== undefined)
  if (first !== undefined) {
    // The first attempt may have been interrupted before its removals.
    const superseded = holders.filter(({ holder }) => first.applied!.includes(holder!))
    return { step: 'retry', shard: first.shard, superseded }
  }
  // A message that was replaced while it ran stays pending beside its replacement, which has the id.
  const pending = holders.filter(({ isPending }) => isPending)
  const waiting = pending.filter(({ isRunning }) => !isRunning)
  // Several keys may have a waiting message. An update has read one of them.
  const current =
    waiting.find(({ holder }) => holder === intent.expected) ?? waiting[0] ?? pending[0]
  if (intent.action === 'cancel') return forwardTo((current ?? holders[0])?.shard ?? keyShard)
  // A channel can postpone a message only for a run in its own log.
  const awaited = holders.find(
    (one) => one.hasReplacedRun || (one === current && one.isRunning && intent.waitsForRun),
  )
  if (awaited !== undefined) return forwardTo(awaited.shard)
  if (current === undefined || current.shard === keyShard) return forwardTo(keyShard)
  if (wantsResult && (current.isRunning || (intent.expected ?? current.holder) !== current.holder))
    return { step: 'running', shard: current.shard, superseded: [] }
  return { ...forwardTo(keyShard), isDecided: true }
}
