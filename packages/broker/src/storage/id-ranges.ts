// Which message ids each kind of log issues. The ranges are stored in logs and in the catalog, so they cannot change.
//
// An id is a prefix (a node id and an epoch) and a sequence number, which a log never issues twice. A response names a message by
// its id alone, so the logs of one topic need different prefixes. Logs of different topics may share one.
//
//   log                          node id             epoch
//   a node's own                 its --node-id       counts up from a random start below 8192
//   dead letters in a shard      that of its source  that of its source, without the top bit: below 8192
//   restored or replaced         random              random, 10240 to 12287
//   of schedules, in a shard     spare               random, 12288 to 14335
//   a partition                  spare               counts down from 16383
//
// Why the prefixes differ:
//
// - A node's own logs each take a new epoch from a stored counter. Nothing is left of a lost disk to count from, so a new data path
//   starts at a random epoch, and a topic repeats the ids that it had on the lost one with a chance of 1 in 8,192.
// - A spare node id is a random one that no stream of a 0.9.0 node records. If a node has that id, its epochs start at the other end.
// - The kinds of logs in shards have disjoint epochs. The catalog counts a topic's partitions, so each has its own epoch.
// - A restore cannot know which prefixes the lost cluster has issued since the backup. It draws from two million that are reserved
//   for it, so here a collision is improbable rather than impossible.
//
// The two counters are not confined. A node reaches the ranges of the shards after at least 2,048 topics and wraps after 16,384, and a topic
// reaches that of schedules after 2,048 partitions. From then on, a collision needs an equal node id as well as an equal epoch.

import { EPOCH_LIMIT, idPrefix, NODE_ID_LIMIT } from '@tsq/protocol'

const DEAD_LETTER_BIT = 8_192
const RESTORED_START = 10_240
const SCHEDULES_START = 12_288
const RANDOM_EPOCHS = 2_048
const STARTING_EPOCHS = 8_192

/** Far enough that a node's later logs of the same topic do not get there, and odd, so that the steps repeat no epoch. */
const MOVED_STEP = 4_099

/** @param timesMoved how often the log's messages have moved into a shard, and taken their prefix with them. */
export function ownIdPrefix(nodeId: number, epoch: number, timesMoved = 0): number {
  return idPrefix(nodeId, (epoch + timesMoved * MOVED_STEP) % EPOCH_LIMIT)
}

/** The epoch after which a new data path starts. @param share from 0 up to 1, exclusive. */
export function startingEpoch(share: number): number {
  return Math.floor(share * STARTING_EPOCHS)
}

/** @param earlier how many partitions the topic has had before this one. */
export function partitionIdPrefix(spareNodeId: number, earlier: number): number {
  return idPrefix(spareNodeId, EPOCH_LIMIT - 1 - (earlier % EPOCH_LIMIT))
}

/** @param epochShare from 0 up to 1, exclusive. */
export function scheduleIdPrefix(spareNodeId: number, epochShare: number): number {
  return idPrefix(spareNodeId, SCHEDULES_START + Math.floor(epochShare * RANDOM_EPOCHS))
}

/** Both numbers are from 0 up to 1, exclusive. */
export function restoredIdPrefix(nodeShare: number, epochShare: number): number {
  const nodeId = Math.floor(nodeShare * NODE_ID_LIMIT)
  return idPrefix(nodeId, RESTORED_START + Math.floor(epochShare * RANDOM_EPOCHS))
}

/** Dead letters are selected by their own id or by their message's, so the two must differ. */
export function deadLetterIdPrefix(sourcePrefix: number): number {
  return sourcePrefix ^ DEAD_LETTER_BIT
}
