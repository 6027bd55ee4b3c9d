import type { TopicName } from '@tsq/protocol'

import type { TopicFolder } from '../storage/topic-folder.ts'
import type { TopicFolders } from '../storage/topic-folders.ts'
import { wantsReplica } from '../part/level.ts'
import { TopicSettings } from '../settings/topic-settings.ts'
import { ClosedTopic } from './closed-topic.ts'
import { originOf, type Topics } from './dead-letter-source.ts'
import type { CatalogHooks, TopicWatcher } from './observers.ts'
import type { PartHost } from './part-host.ts'
import type { ReplicationState, Topic } from './topic.ts'
import { PublishFailure } from '../log/outcomes.ts'

interface ReplicatingBroker extends PartHost, Topics {
  readonly watcher: TopicWatcher | undefined
  readonly catalog: CatalogHooks | undefined
}

/** The broker's set of open topics. */
interface OpenTopics {
  readonly folders: ReadonlyMap<Topic, TopicFolder>
  /** @throws file system errors. */
  open(folder: TopicFolder): Topic
  /** After a crash, settles the messages whose dead letters had been stored. */
  recover(): void
  forget(topic: Topic): void
  close(topic: Topic): Promise<void>
}

/**
 * Knows which of a broker's topics are replicated, and opens them for the cluster layer. They stay
 * closed until the node has read the cluster's catalog.
 */
export class ReplicatedTopics implements ReplicationState {
  readonly switchovers = new Map<string, PublishFailure>()
  readonly #broker: ReplicatingBroker
  readonly #folders: TopicFolders
  readonly #topics: OpenTopics
  readonly #closed = new Map<TopicName, TopicFolder>()

  constructor(broker: ReplicatingBroker, folders: TopicFolders, topics: OpenTopics) {
    this.#broker = broker
    this.#folders = folders
    this.#topics = topics
  }

  /** Whether a topic, which need not exist, is replicated. */
  has(name: TopicName): boolean {
    const { replicator } = this.#broker
    if (replicator?.isReplicated(name) !== true) return false
    // A node's stream has all its dead letters and records.
    return replicator.isStreamless !== true || !this.isOfLocalTopic(name)
  }

  /** Whether the topic of this name keeps the dead letters or records of a local topic. */
  isOfLocalTopic(name: TopicName): boolean {
    return originOf(this.#broker, name)?.isReplicated === false
  }

  /** Keeps a topic that the broker has found at its start closed, if it is replicated. Returns whether it is. */
  addIfReplicated(folder: TopicFolder): boolean {
    const { replicator, topicRules } = this.#broker
    const { name, state } = folder
    if (replicator === undefined) return false
    if (!this.has(name)) {
      if (replicator.isReplicated(name)) return false
      const isWanted =
        state.isRaised === true ||
        wantsReplica(name, new TopicSettings(name, topicRules, folder.readSettings()), state)
      if (!isWanted || replicator.raised === undefined) return false
      replicator.raised.names.add(name)
    }
    this.#closed.set(name, folder)
    return true
  }

  /**
   * Replicates an open topic from now on. Returns whether the topic is replicated, which it cannot
   * be while the replicated topics are closed or the disk fails.
   */
  raise(topic: Topic): boolean {
    const raised = this.#broker.replicator?.raised
    if (topic.isReplicated) return true
    if (raised === undefined || this.areClosed || topic.isEphemeral || topic.isExiting) return false
    raised.names.add(topic.name)
    try {
      topic.own.beginReplicating()
    } catch (error) {
      raised.names.delete(topic.name)
      if (!(error instanceof PublishFailure)) throw error
      this.#broker.logContext.retryQueue.add(`raise ${topic.name}`, () => this.#retryRaise(topic))
      return false
    }
    if (topic.own.isReplicated) raised.copy(topic.own.epoch)
    topic.list()
    topic.logger.info('replicated from now on, for its durability')
    return true
  }

  #retryRaise(topic: Topic): void {
    // The queue repeats a step for as long as it throws.
    if (!topic.isExiting) topic.own.saver.saveStateNow()
    this.raiseIfWanted(topic)
  }

  raiseIfWanted(topic: Topic): void {
    if (topic.own.level.refusal !== undefined) this.raise(topic)
  }

  /** The highest epoch given to a topic so far. */
  get lastEpoch(): number {
    return this.#folders.lastEpoch
  }

  /** The number of closed replicated topics. */
  get closedCount(): number {
    return this.#closed.size
  }

  *closedTopics(): Iterable<ClosedTopic> {
    for (const folder of this.#closed.values()) yield new ClosedTopic(folder, this.#broker)
  }

  /**
   * Labels this run on disk. Every version of nsqd overwrites the label before it accepts a publish, so a label that is found after
   * a crash proves that no other kind of run came in between.
   *
   * @throws file system errors.
   */
  labelRun(label: string): void {
    this.#folders.setLabel(label)
  }

  /** The label of this run, or the one it kept from a crashed run; empty if there is none. */
  get runLabel(): string {
    return this.#folders.label
  }

  /**
   * Opens the replicated topics.
   *
   * @param renews whether they get new epochs, because another log may use their message ids.
   * @throws file system errors. Topics that have not been opened by then stay closed.
   */
  open(renews = false): void {
    for (const closed of this.#closed.values()) {
      const topic = this.#topics.open(renews ? this.#folders.renew(closed) : closed)
      this.#closed.delete(closed.name)
      this.#broker.watcher?.topicCreated(topic, true)
    }
    this.#topics.recover()
    for (const topic of this.#broker.list()) this.raiseIfWanted(topic)
    for (const topic of this.#broker.list())
      if (topic.isReplicated) this.#broker.catalog?.topicOpened(topic)
  }

  /**
   * Persists and closes the replicated topics. Pending publishes are resolved and subscribers are
   * disconnected.
   */
  async close(): Promise<void> {
    for (const topic of this.#broker.list()) topic.own.flushRecords()
    const replicated = [...this.#topics.folders].filter(([topic]) => topic.isReplicated)
    for (const [topic, folder] of replicated) {
      this.#closed.set(topic.name, folder)
      this.#topics.forget(topic)
      topic.own.disconnect()
    }
    await Promise.all(replicated.map(([topic]) => this.#topics.close(topic)))
    for (const [topic] of replicated) {
      topic.exit()
      this.#broker.watcher?.topicDeleted(topic)
    }
  }

  /** The unpartitioned ones that have had messages on this node. Undefined unless all have been opened. */
  usedTopics(): TopicName[] | undefined {
    if (this.#closed.size > 0) return undefined
    return this.#broker
      .list()
      .filter((one) => one.isReplicated && !one.settings.isPartitioned && one.endSequence > 1)
      .map(({ name }) => name)
  }

  get areClosed(): boolean {
    return this.#broker.replicator?.closedBecause !== undefined
  }

  refusalOf(topic: Topic): string | undefined {
    if (this.#broker.catalog !== undefined) return this.#broker.catalog.refusalOf(topic)
    const cause = this.#broker.replicator
      ? 'has not reached NATS yet'
      : 'runs without --replicate-to'
    return `topic ${topic.name} is partitioned, and this nsqd ${cause}: it cannot keep order and deduplication`
  }

  awaitHome(topic: Topic): PublishFailure {
    return (
      this.#broker.catalog?.awaitHome(topic) ??
      new PublishFailure('replication', 'this nsqd has not reached NATS yet')
    )
  }
}
