// A partition without a stream refuses its keys, and cannot be removed again, since that needs its
// leader. So the streams are created before the catalog names their shards.

import { StreamExists, StreamRefused } from '../replication/stream/replica-streams.ts'
import { furtherShards, type Placement } from './catalog/changes.ts'
import type { Partition } from './catalog/entry.ts'
import { ResizeFailed } from './errors.ts'
import type { OperationsContext } from './operations-context.ts'

/**
 * Creates the streams that a topic with `count` partitions needs. If NATS refuses, the placement that
 * is returned makes do with the existing streams, however many partitions those have.
 *
 * @param fixedFor the partitions whose shards the caller decides, given a placement.
 * @throws {ResizeFailed} if those are too few, or another error if a further attempt may succeed.
 */
export async function withStreams(
  { broker, peers, random, shardStreams }: OperationsContext,
  placement: Placement,
  count: number,
  fixedFor: (plan: Placement) => readonly Pick<Partition, 'shard'>[] = () => [],
): Promise<Placement> {
  const shardsFor = (plan: Placement): number[] => {
    const fixed = fixedFor(plan)
    return [...fixed.map(({ shard }) => shard), ...furtherShards(plan, count, fixed)]
  }
  // Creating a stream also tells whether it exists. A listing would wait 4 s for one that is being created.
  const unled = shardsFor(placement).filter((shard) => peers.leaderOf(shard) === undefined)
  const outcomes = await Promise.allSettled(
    unled.map(async (shard) => {
      const key = Math.floor(random() * 2 ** 48).toString(16)
      await shardStreams.create(String(shard), broker.nodeId, key).catch((error: unknown) => {
        if (!(error instanceof StreamExists)) throw error
      })
    }),
  )
  const failure = outcomes.find((outcome) => outcome.status === 'rejected')
  if (failure === undefined) return placement
  const cause: unknown = failure.reason
  if (!(cause instanceof StreamRefused)) throw cause
  const createdShards = (await shardStreams.list()).map(({ streamName }) => Number(streamName))
  const restricted = { ...placement, createdShards }
  if (shardsFor(restricted).every((shard) => createdShards.includes(shard))) return restricted
  throw new ResizeFailed(`cannot create the streams of the new partitions - ${cause.message}`, {
    cause,
  })
}
