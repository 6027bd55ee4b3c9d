import { retryForever } from '../../replication/retry.ts'
import { addLocalChannel, beginChange } from '../catalog/changes.ts'
import { partitionsInUse, type TopicEntry } from '../catalog/entry.ts'
import { shareQueues } from '../catalog/joining.ts'
import { isRestoredSince } from '../catalog/restored-losses.ts'
import { shareMissedValues } from '../catalog/returning.ts'
import type { Components, CoordinatorContext } from './context.ts'
import type { Routing } from './routing.ts'

/** Reads the catalog, and applies its changes to this node. */
export class CatalogFollower {
  /** Whether any topic was ever partitioned, or was about to be. */
  hasHadPartitions = false
  /** Whether NATS has answered the last read, and when it last answered one. */
  isAnswered = true
  answeredMs = 0
  readonly #context: CoordinatorContext
  readonly #components: Components
  readonly #routing: Routing
  readonly #onNewShard: () => void
  /** Whether the own replica stream has yet to record a change to a partitioned topic. */
  #isUnrecorded = false
  #isFollowingUp = false
  #isAnnouncementDue = false
  /** Whether a new layout names a shard without a leader. */
  #needsLeader = false

  constructor(
    context: CoordinatorContext,
    components: Components,
    routing: Routing,
    onNewShard: () => void,
  ) {
    this.#context = context
    this.#components = components
    this.#routing = routing
    this.#onNewShard = onNewShard
  }

  /** Must finish before the replicated topics are opened. @throws the abort reason. */
  async read(signal: AbortSignal, onFailure: (reason: string) => void): Promise<void> {
    const { catalog, restored, topics } = this.#components
    const { broker, streams, own } = this.#context
    await retryForever(
      broker.clock,
      signal,
      async () => {
        await catalog.refresh()
        // Even without topics, one stream must show that NATS accepts the cluster, and how its servers are.
        await this.#context.transport.catalog.create?.()
        await shareQueues(broker, catalog)
        await shareMissedValues(broker, catalog, streams.logger)
      },
      (error) => {
        streams.logger.warn(`cannot read the catalog yet - ${error.message}`, { about: 'cluster' })
        onFailure(error.message)
      },
    )
    this.answeredMs = broker.clock.now()
    restored.load(catalog)
    streams.metrics.watchRestores = (loss) => {
      const before = catalog.entries
      const noticedMs = broker.clock.wallMs()
      return () => isRestoredSince(loss, before, catalog.entries, noticedMs)
    }
    broker.catalog = topics
    own.catalogRevision = 0
  }

  /** Applies what has been read, and from then on every change. */
  start(): void {
    const { catalog, topics } = this.#components
    catalog.onChange = (entry) => this.#entryChanged(entry, true)
    for (const entry of catalog.entries) this.#entryChanged(entry, false)
    topics.createPartitioned()
  }

  /** Other nodes' announcements trigger this, and a poll covers lost ones. */
  async refresh(): Promise<void> {
    const { catalog, topics } = this.#components
    const { clock } = this.#context.broker
    const start = { wallMs: clock.wallMs(), nowMs: clock.now() }
    try {
      await catalog.refresh()
      this.isAnswered = topics.isFollowing = true
      this.answeredMs = clock.now()
      topics.followed = start
    } catch {
      this.isAnswered = topics.isFollowing = false
    }
  }

  /** @param isNew false for what the catalog had when this node started. */
  #entryChanged(entry: TopicEntry, isNew: boolean): void {
    const { backlogs, conversions, departure, homes, operations, peers, shards, topics } =
      this.#components
    departure.entryChanged(entry, isNew)
    operations.resizer.entryChanged(entry)
    operations.spreadQueues.entryChanged(entry)
    this.#components.removal.entryChanged(entry)
    const isNewLayout =
      entry.layout?.generation !== this.#routing.routers.get(entry.name)?.generation
    this.hasHadPartitions ||=
      entry.partitionCount > 0 || (entry.restore ?? entry.conversions) !== undefined
    this.#isUnrecorded ||= entry.layout !== undefined
    if (entry.layout === undefined) backlogs.forget(entry.name)
    try {
      this.#routing.routerOf(entry)
      const hasSwitched = conversions.entryChanged(entry)
      // A new node may lack a thousand topics, which `start` creates in slices.
      const isLeft = !isNew && entry.layout !== undefined && !this.#context.broker.find(entry.name)
      if (!isLeft) topics.entryChanged(entry)
      homes.entryChanged(entry.name)
      // The copies of dead letters and records have no entry of their own.
      if (hasSwitched) for (const led of shards.led.values()) led.updateAll()
    } catch (error) {
      this.#context.broker.onDefect(error)
    }
    this.#needsLeader ||=
      isNewLayout && partitionsInUse(entry.layout).some(({ shard }) => !peers.leaderOf(shard))
    this.#announceSoon()
  }

  /**
   * Waits until the catalog's position includes the entry. An announcement looks at every topic, so the
   * entries of one turn share it.
   */
  #announceSoon(): void {
    if (this.#isAnnouncementDue) return
    this.#isAnnouncementDue = true
    const { peers, signal } = this.#components
    this.#context.broker.clock.soon(() => {
      const needsLeader = this.#needsLeader
      this.#isAnnouncementDue = this.#needsLeader = false
      if (signal.aborted) return
      peers.announce()
      if (needsLeader && peers.others.length > 0) this.#onNewShard()
      else void this.followUp()
    })
  }

  /** Adds this node's older channels to partitioned topics, then records in its replica stream how far it has applied the catalog. */
  async followUp(): Promise<void> {
    const { catalog, topics } = this.#components
    if (this.#isFollowingUp) return
    this.#isFollowingUp = true
    const { broker, own } = this.#context
    try {
      do {
        const { position, entries } = catalog
        const isUnrecorded = this.#isUnrecorded
        this.#isUnrecorded = false
        for (const { name } of entries.filter((one) => topics.unlistedChannels(one).length)) {
          await catalog.update(name, (entry) => {
            const channels = topics.unlistedChannels(entry)
            beginChange(entry, broker.clock.wallMs())
            for (const channel of channels) addLocalChannel(entry, channel)
            return channels.length > 0
          })
        }
        own.catalogRevision = position
        if (isUnrecorded) own.term?.writer.writeOwnerRecord()
      } while (this.#isUnrecorded)
    } catch {
      // Tried again in a second.
      this.#isUnrecorded = true
    } finally {
      this.#isFollowingUp = false
    }
  }
}
