// Which log takes a schedule's message, and whether this node writes that log. The node that does is the schedule's owner.

import {
  type Broker,
  Partitioner,
  PublishFailure,
  scheduleIdPrefix,
  type TopicPart,
} from '@tsq/broker'
import { type Coordinator, SCHEDULES_SHARD, settingsOf, unfinishedRestore } from '@tsq/cluster'
import type { Tenure } from '@tsq/cluster/catalog'
import { HEADERS_LENGTH_BYTES, type TopicName } from '@tsq/protocol'

import type { ScheduledMessage } from './definition.ts'
import { isPendingElsewhere } from './overlap.ts'

/** This node's access to the logs of a shard. Its methods throw once the tenure has ended. */
export interface LogAccess extends Tenure {
  find(topic: TopicName): TopicPart | undefined
  /** Creates the log if necessary. @throws why the message cannot be published there now. */
  open(topic: TopicName, message: ScheduledMessage): Promise<TopicPart>
  /** Whether a message with this id is pending in another partition. @throws if that is unknown. */
  isPendingElsewhere(topic: TopicName, id: string): Promise<boolean>
}

export interface Logs {
  shardOf(topic: TopicName, message: ScheduledMessage): number
  /** Whether this node writes the logs of any shard. */
  isWriter(): boolean
  /** Undefined unless this node writes the shard's logs. */
  access(shard: number): LogAccess | undefined
  /** The HTTP address of the shard's leader; undefined while it has none. */
  ownerOf(shard: number): string | undefined
}

export function localLogs(broker: Broker, address: () => string): Logs {
  const access: LogAccess = {
    shard: 0,
    key: '',
    term: 0,
    find: (name) => broker.find(name)?.own,
    async open(name) {
      const topic = broker.topicForEvents(name)
      // It refuses a topic whose partitions are out of reach.
      topic.openPublisher()
      return topic.own
    },
    isPendingElsewhere: async () => false,
  }
  return {
    isWriter: () => true,
    shardOf: () => 0,
    access: () => access,
    ownerOf: address,
  }
}

/**
 * A node's own log would not do: it delivers before the quorum has a message, and keeps such a message when its node returns. A
 * shard has one fenced writer, and its successor sees exactly what was stored.
 */
export function shardLogs(broker: Broker, coordinator: Coordinator): Logs {
  const { catalog, shards, peers } = coordinator

  function shardOf(topic: TopicName, message: ScheduledMessage): number {
    const entry = catalog.get(topic)
    if (entry?.layout === undefined) return SCHEDULES_SHARD
    const { partitions, joinsNumbers = false } = entry.layout
    const { order_by: orderBy = 'off', dedupe_by: dedupeBy = 'id' } = settingsOf(entry)
    const partitioner = new Partitioner(
      partitions.length,
      String(orderBy),
      String(dedupeBy),
      joinsNumbers,
    )
    const { bytes, bodyStart } = message
    const headersStart = Math.min(HEADERS_LENGTH_BYTES, bodyStart)
    const partition = partitioner.partitionOf(bytes, headersStart, bodyStart, bytes.length)
    return partitions[Math.max(partition, 0)]!.shard
  }

  /**
   * While a node of 0.9.0 runs, a run must not create a deleted partitioned topic again. Its message
   * could stay outside the partitions that the topic gets later, where newer messages of its key could overtake it.
   */
  function checkNotDeleted(name: TopicName): void {
    if (coordinator.homes.hasOlderPeers === false) return
    const entry = catalog.get(name)
    if (entry === undefined || entry.partitionCount === 0) return
    if (entry.created !== undefined || broker.find(name) !== undefined) return
    throw new PublishFailure(
      'no_topic',
      `topic ${name} has had partitions and was deleted: create it again, or delete the schedule`,
    )
  }

  function access(shard: number): LogAccess | undefined {
    const leader = shards.led.get(shard)
    if (leader?.isServing !== true) return undefined
    const find = (topic: TopicName): TopicPart | undefined => {
      if (!leader.isServing)
        throw new PublishFailure('replication', `this node no longer leads shard ${shard}`)
      return leader.find(topic)
    }
    async function open(name: TopicName, message: ScheduledMessage): Promise<TopicPart> {
      broker.checkExists(name)
      checkNotDeleted(name)
      await coordinator.homes.ensure(broker.internalTopic(name).name)
      if (find(name) === undefined && catalog.get(name)?.layout === undefined) {
        const share = broker.random()
        leader!.addLog(name, scheduleIdPrefix(await coordinator.operations.spareNodeId(), share))
      }
      const entry = catalog.get(name)
      const restoring = entry && unfinishedRestore(entry)
      if (restoring !== undefined) throw new PublishFailure('maintenance', restoring)
      const part = find(name)
      const isResizing = entry?.layout?.resize !== undefined
      if (part === undefined || isResizing || shardOf(name, message) !== shard) {
        throw new PublishFailure('maintenance', `the partitions of topic ${name} are changing`)
      }
      broker.internalTopic(name).openPublisher()
      return part
    }
    return {
      shard,
      key: leader.localCopy.key,
      term: leader.term,
      find,
      open,
      isPendingElsewhere: (topic, id) => isPendingElsewhere(coordinator, topic, id, shard),
    }
  }

  function ownerOf(shard: number): string | undefined {
    const leader = peers.leaderOf(shard)
    return leader?.isServing === true ? leader.node.address : undefined
  }

  return { isWriter: () => shards.led.size > 0, shardOf, access, ownerOf }
}
