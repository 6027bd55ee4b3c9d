// Decides whether the answers of some nodes cover every log of a topic. Announcements only say whom
// to ask. What counts is what each node served while it worked on the request.
// See docs/dev/calls-across-nodes.md#any-node-answers-for-the-cluster.

import type { KnownOwner } from '../../replication/stats.ts'

/** What a node serves of a topic, and where it knows the rest to be. */
export interface Holdings {
  /** The shards that the node leads with a mandate, each with its term. */
  readonly shards: readonly (readonly [shard: number, term: number])[]
  /** The node's data path and its own stream, while its replicated topics are open. */
  readonly streams: readonly string[]
  /** The shards that have a part of the topic, according to the node's catalog. */
  readonly neededShards: readonly number[]
  /**
   * The replica streams that may have a part of the topic. Undefined until the node has listed the
   * streams.
   */
  readonly neededStreams: readonly KnownOwner[] | undefined
  readonly isRestoring: boolean
}

/** What a node has served from the start of a request to its end. */
export function heldThroughout(before: Holdings, after: Holdings): Holdings {
  return {
    shards: after.shards.filter((led) => termOf(before, led[0]) === led[1]),
    streams: after.streams.filter((name) => before.streams.includes(name)),
    neededShards: after.neededShards,
    neededStreams: after.neededStreams,
    isRestoring: before.isRestoring || after.isRestoring,
  }
}

function termOf({ shards }: Holdings, shard: number): number | undefined {
  for (let i = 0; i < shards.length; i++) if (shards[i]![0] === shard) return shards[i]![1]
  return undefined
}

/** Whether {@link gapsIn} would find no gap in one answer, if it needed only these shards. */
export function coversAlone(answer: Holdings, shards: readonly number[]): boolean {
  const { streams, neededStreams, isRestoring } = answer
  return (
    !isRestoring &&
    shards.every((shard) => termOf(answer, shard) !== undefined) &&
    neededStreams?.every(({ streamName }) => streams.includes(streamName)) === true
  )
}

/**
 * A sentence for each part of the topic that the answers do not cover. A shard that two nodes claim
 * to lead counts as not covered.
 */
export function gapsIn(answers: readonly Holdings[]): string[] {
  const gaps = new Set<string>()
  const led = answers.flatMap(({ shards }) => shards.map(([shard]) => shard))
  const needed = new Set(answers.flatMap(({ neededShards }) => neededShards))
  const unsure = [...needed].filter((shard) => led.filter((one) => one === shard).length !== 1)
  if (unsure.length > 0)
    gaps.add(
      `${unsure.length} of ${needed.size} partitions were not searched, because their leader is changing or did not answer`,
    )
  const served = new Set(answers.flatMap(({ streams }) => streams))
  for (const { streamName, address } of answers.flatMap((one) => one.neededStreams ?? [])) {
    if (served.has(streamName)) continue
    const whose = address || `replica stream ${streamName}`
    gaps.add(`the messages of ${whose} were not reached, and no other node serves them yet`)
  }
  if (answers.every(({ neededStreams }) => neededStreams === undefined))
    gaps.add('NATS has not listed the other nodes yet')
  if (answers.some(({ isRestoring }) => isRestoring))
    gaps.add('the restore of the topic has not finished')
  return [...gaps]
}
