// What the layers above the broker implement in order to follow its topics.

import type { TopicName } from '@tsq/protocol'

import type { Channel } from '../channel/channel.ts'
import type { TopicPart } from './part.ts'
import type { Topic } from './topic.ts'
import type { PublishFailure } from '../log/outcomes.ts'

/** Applies the cluster's catalog to logs before they are served. */
export interface CatalogHooks {
  /** Whether the topic exists in the cluster. */
  has(name: TopicName): boolean
  topicCreated(topic: Topic): void
  /** The topic has been read from disk. It may be deleted in this call. */
  topicOpened(topic: Topic): void
  /**
   * Applies the catalog to a log that was restored from a node's stream. If it returns `deleted`,
   * the log's host must delete it.
   *
   * @param hasFollowed whether the node that wrote the log applied the catalog.
   */
  catchUp(part: TopicPart, hasFollowed: boolean): 'deleted' | undefined
  /** Why a topic that has the setting `partitions` but no router must not store publishes itself. */
  refusalOf(topic: Topic): string | undefined
  /** Asks for the first partition of a replicated topic. Returns what its clients get meanwhile. */
  awaitHome(topic: Topic): PublishFailure
}

/** Observes topics and channels that are created or deleted after startup. */
export interface TopicWatcher {
  /**
   * For an unlisted topic it is called again when that is listed.
   *
   * @param isReopened true for a replicated topic that was read from disk, with the channels that it had.
   */
  topicCreated(topic: Topic, isReopened?: boolean): void
  /** The channels of the topic are deleted with it and not reported one by one. */
  topicDeleted(topic: Topic): void
  channelCreated(topic: Topic, channel: Channel): void
  channelDeleted(topic: Topic, channel: Channel): void
}
