import {
  type Broker,
  type CatalogHooks,
  PublishFailure,
  RestoredTopics,
  type Topic,
  type TopicPart,
  type TopicRouter,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { lostPartitions } from '../missing-partitions.ts'
import {
  ALWAYS,
  applyEntry,
  hasMessagesSince,
  IF_EMPTY,
  isDeleted,
  type MayDiscard,
  NEVER,
  onlyIf,
} from './apply.ts'
import type { Catalog } from './catalog.ts'
import type { LocalChannel, Partitioning } from './changes.ts'
import { channelIn, type TopicEntry } from './entry.ts'
import type { RestoredNode } from './restored-node.ts'

/** How long the creation of missing topics may block the event loop. Each takes several syncs. */
const CREATION_SLICE_MS = 200

export interface LocalTopicsHost {
  /** Undefined unless the topic is partitioned. */
  routerOf(entry: TopicEntry): TopicRouter | undefined
  /** Applies a topic's entry to the shards that this node leads, and joins their logs to the broker's topic. */
  updateShards(name: TopicName): void
  /** Whether all messages of a log that was read from disk were published while this node followed the catalog. */
  hasFollowed(part: TopicPart): boolean
  /** Called first for each log that was read from disk. */
  opened(part: TopicPart): void
  awaitHome(topic: Topic): PublishFailure
}

/** Keeps the broker's topics in sync with the catalog. */
export class LocalTopics implements CatalogHooks {
  /** Whether the last attempt to read the catalog succeeded. */
  isFollowing = false
  /** When the last successful read of the catalog began, on this node's wall clock and on its monotonic one. */
  followed = { wallMs: 0, nowMs: -Infinity }
  readonly #broker: Broker
  readonly #catalog: Catalog
  readonly #restored: RestoredNode
  readonly #host: LocalTopicsHost
  #isCreationDue = false

  constructor(broker: Broker, catalog: Catalog, restored: RestoredNode, host: LocalTopicsHost) {
    this.#restored = restored
    this.#broker = broker
    this.#catalog = catalog
    this.#host = host
  }

  has(name: TopicName): boolean {
    return this.#catalog.get(name)?.created !== undefined
  }

  topicCreated(topic: Topic): void {
    this.#update(topic.name, NEVER)
  }

  topicOpened(topic: Topic): void {
    this.#host.opened(topic.own)
    const may = onlyIf((part) => this.#host.hasFollowed(part))
    this.#update(topic.name, this.#restored.restrict(may))
  }

  catchUp(part: TopicPart, hasFollowed: boolean): 'deleted' | undefined {
    this.#host.opened(part)
    const entry = this.#catalog.get(part.name)
    if (entry === undefined) return undefined
    const may = this.#restored.restrict(hasFollowed ? ALWAYS : IF_EMPTY)
    if (isDeleted(part, entry, may)) return 'deleted'
    applyEntry(part, entry, may)
    return undefined
  }

  refusalOf(topic: Topic): string | undefined {
    const entry = this.#catalog.get(topic.name)
    if (entry?.layout !== undefined) return `the partitions of topic ${topic.name} are not open yet`
    // Otherwise the topic was deleted in the cluster, and this node has kept it for its newer messages.
    return (entry?.partitionCount ?? 0) === 0 ? lostPartitions(topic) : undefined
  }

  awaitHome(topic: Topic): PublishFailure {
    return this.#host.awaitHome(topic)
  }

  /** Applies an entry that has just been read. */
  entryChanged({ name }: TopicEntry): void {
    // A topic that is not replicated takes publishes while this node is cut off from the catalog.
    const isCurrent = this.#broker.find(name)?.isReplicated === true || this.isFollowing
    const { clock } = this.#broker
    // The wall clock may have been set back since, which makes later messages look older.
    const { wallMs, nowMs } = this.followed
    const sinceMs = Math.max(Math.min(wallMs, clock.wallMs() - (clock.now() - nowMs)), 0)
    const may = isCurrent ? ALWAYS : onlyIf((part) => !hasMessagesSince(part, sinceMs))
    this.#update(name, this.#restored.restrict(may))
    for (const mount of this.#broker.mounts) if (mount instanceof RestoredTopics) mount.update(name)
  }

  #update(name: TopicName, may: MayDiscard): void {
    const entry = this.#catalog.get(name)
    if (entry !== undefined) {
      const topic = this.#broker.find(name)
      if (topic !== undefined && isDeleted(topic.own, entry, may)) this.#broker.delete(name)
      if (topic?.isExiting === false) {
        topic.router = this.#host.routerOf(entry)
        applyEntry(topic, entry, may)
      } else if (entry.created !== undefined) {
        this.#create(entry)
      }
    }
    this.#host.updateShards(name)
  }

  /** A draining node, or one whose replicated topics are closed, gets the topic when it is next needed. */
  #create({ name, layout }: TopicEntry): void {
    // Only requests write to the catalog, so somebody has created it on purpose.
    this.#broker.formerSettings.forget(name)
    try {
      if (layout === undefined) this.#broker.topic(name)
      else this.#broker.internalTopic(name)
    } catch (error) {
      if (!(error instanceof PublishFailure)) throw error
    }
  }

  /** Consumers find a node by its topics, so every node must have the partitioned ones. */
  createPartitioned(): void {
    const broker = this.#broker
    if (this.#isCreationDue || broker.isStopping) return
    const { size } = broker
    const endMs = broker.clock.now() + CREATION_SLICE_MS
    for (const entry of this.#catalog.entries) {
      if (entry.layout === undefined || broker.find(entry.name) !== undefined) continue
      this.#create(entry)
      if (broker.clock.now() < endMs) continue
      // Topics that cannot be created are left to the next tick.
      if (broker.size > size) this.#continueCreating()
      return
    }
  }

  #continueCreating(): void {
    this.#isCreationDue = true
    this.#broker.clock.soon(() => {
      this.#isCreationDue = false
      this.createPartitioned()
    })
  }

  /** The channels that a partitioned topic has only here, from before it was partitioned. */
  unlistedChannels(entry: TopicEntry): LocalChannel[] {
    const topic = entry.layout && this.#broker.find(entry.name)
    if (topic === undefined) return []
    return durableChannels(topic, (name) => channelIn(entry, name) === undefined)
  }

  /** A topic's settings from every source, its channels and its pauses. Does not create it. */
  describe(name: TopicName): Partitioning['local'] {
    const topic = this.#broker.find(name)
    const ofTopic = this.#broker.settingsOf(name)
    const { settings, own, from } = ofTopic.view()
    const isSet = ([setting]: [string, unknown]): boolean =>
      Object.hasOwn(own, setting) || Object.hasOwn(from, setting)
    return {
      // The overrides also say which values an application has declared.
      settings: { ...own, ...Object.fromEntries(Object.entries(settings).filter(isSet)) },
      configured: Object.keys(from).filter((one) => ofTopic.configured(one) === settings[one]),
      isPaused: topic?.isPaused === true,
      channels: topic === undefined ? [] : durableChannels(topic),
    }
  }
}

function durableChannels(
  { channels, settings }: Topic,
  isWanted: (name: string) => boolean = () => true,
): LocalChannel[] {
  const found: LocalChannel[] = []
  for (const { name, isEphemeral, isPaused } of channels.values()) {
    if (!isEphemeral && isWanted(name))
      found.push({ name, isPaused, settings: settings.view(name).own })
  }
  return found
}
