// A partition without a stream refuses its keys, and cannot be removed again, since that needs its
// leader. So the streams are created before the catalog names their shards.

import { StreamRefused } from '../replication/stream/replica-streams.ts'
import { furtherShards, type Placement } from './catalog/changes.ts'
import type { Partition } from './catalog/entry.ts'
import { ResizeFailed } from './errors.ts'
import type { OperationsContext } from './operations-context.ts'

/**
 * Creates the streams that a topic with `count` partitions needs. If NATS refuses, the placement that
 * is returned makes do with the existing streams, however many partitions those have.
 *
 * @param fixed the partitions whose shards are decided already.
 * @throws {ResizeFailed} if those are too few, or another error if a further attempt may succeed.
 */
export async function withStreams(
  { broker, peers, random, shardStreams }: OperationsContext,
  placement: Placement,
  count: number,
  fixed: readonly Pick<Partition, 'shard'>[] = [],
): Promise<Placement> {
  const shardsFor = (plan: Placement): number[] => [
    ...fixed.map(({ shard }) => shard),
    ...furtherShards(plan, count, fixed),
  ]
  const wanted = shardsFor(placement)
  if (wanted.every((shard) => peers.leaderOf(shard) !== undefined)) return placement
  const createdShards = (await shardStreams.list()).map(({ streamName }) => Number(streamName))
  const isMissing = (shard: number): boolean => !createdShards.includes(shard)
  const outcomes = await Promise.allSettled(
    wanted.filter(isMissing).map(async (shard) => {
      const key = Math.floor(random() * 2 ** 48).toString(16)
      await shardStreams.create(String(shard), broker.nodeId, key)
      createdShards.push(shard)
    }),
  )
  const failure = outcomes.find((outcome) => outcome.status === 'rejected')
  if (failure === undefined) return placement
  const cause: unknown = failure.reason
  if (!(cause instanceof StreamRefused)) throw cause
  const restricted = { ...placement, createdShards }
  if (!shardsFor(restricted).some(isMissing)) return restricted
  throw new ResizeFailed(`cannot create the streams of the new partitions - ${cause.message}`, {
    cause,
  })
}
