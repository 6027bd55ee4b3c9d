import { isDeadLetterTopic, restoredIdPrefix, type ShardTopics, type TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import type { StreamTerm } from '../../../replication/term/stream-term.ts'
import { NotDelivered } from '../../../replication/transport.ts'
import { ALWAYS, applyEntry, IF_EMPTY, isDeleted, NEVER } from '../../catalog/apply.ts'
import { hasHadLog, outcomeOf, partitionsInUse } from '../../catalog/entry.ts'
import { ShardUse } from '../../catalog/shard-use.ts'
import type { Target } from '../../peers/messages.ts'
import type { ShardContext } from '../context.ts'
import type { Mandate } from './mandate.ts'
import type { ShardLogs } from './shard-logs.ts'

interface Leader {
  readonly shard: number
  onStorageFailure(): void
}

/** Keeps the logs of a shard in step with the catalog, during one term. */
export class CatalogUpdates {
  readonly #context: ShardContext
  readonly #logs: ShardLogs
  readonly #term: StreamTerm
  readonly #mandate: Mandate
  readonly #leader: Leader
  /**
   * Whether the catalog has been read again since the claim. That happens only when a log is
   * missing.
   */
  #hasReadCatalog = false

  constructor(
    context: ShardContext,
    logs: ShardLogs,
    term: StreamTerm,
    mandate: Mandate,
    leader: Leader,
  ) {
    this.#context = context
    this.#logs = logs
    this.#term = term
    this.#mandate = mandate
    this.#leader = leader
  }

  updateAll(): void {
    if (!this.#logs.takesPublishes) return
    const topics = this.#logs.topics!
    for (const { name } of topics.parts) this.update(name)
    const placed = ShardUse.of(this.#context.catalog.entries).topics.get(this.#leader.shard) ?? []
    for (const name of placed) if (topics.find(name) === undefined) this.update(name)
  }

  /**
   * Creates, deletes or updates the topic's log in this shard, and joins the log to the broker's
   * topic.
   */
  update(name: TopicName): void {
    if (!this.#logs.serves(name)) return
    try {
      this.#update(this.#logs.topics!, name)
      if (this.#context.disk.isBroken) this.#leader.onStorageFailure()
    } catch (error) {
      const { message } = error as Error
      this.#context.logger.error(
        `cannot update topic ${name} in shard ${this.#leader.shard} - ${message}`,
      )
      this.#leader.onStorageFailure()
    }
  }

  /**
   * Keeps the frozen copy of a node's log if its conversion was committed, and removes the copy if
   * the conversion was cancelled. Returns false while the catalog shows neither.
   */
  #settleCopy(topics: ShardTopics, part: TopicPart | undefined): boolean {
    if (part?.conversion === undefined) return true
    const outcome = outcomeOf(this.#context.catalog.get(part.conversion.topic), part.conversion.id)
    if (outcome === 'committed') part.thaw()
    else if (outcome === 'cancelled') topics.remove(part.name)
    else this.#context.onUndecided(part)
    return outcome !== undefined
  }

  #update(topics: ShardTopics, name: TopicName): void {
    if (!this.#settleCopy(topics, topics.find(name))) return
    const entry = this.#context.catalog.get(name)
    let part = topics.find(name)
    // A stored dead-letter log may lack a catalog version. Such a log may be newer
    // than the deletion of its topic, so it is deleted only if it is empty.
    const may = isDeadLetterTopic(name) && part?.catalogVersion === undefined ? IF_EMPTY : ALWAYS
    if (part !== undefined && entry !== undefined && isDeleted(part, entry, may)) {
      topics.remove(name)
      part = undefined
    }
    const partition = partitionsInUse(entry?.layout).find(
      ({ shard }) => shard === this.#leader.shard,
    )
    if (part === undefined && partition !== undefined) {
      if (!this.#mandate.isHeld && hasHadLog(entry!, this.#leader.shard)) {
        // Wait for the mandate before treating the log as lost. Another node may lead by now, so a
        // log that this copy lacks may still be in the stream.
        void this.#mandate.whenHeld().then(() => this.update(name))
        return
      }
      const isLost = hasHadLog(entry!, this.#leader.shard)
      if (isLost && !this.#hasReadCatalog) {
        // Read the catalog before treating the log as lost. The former leader may have applied a
        // deletion that this node has not read yet.
        void this.#updateAfterReadingCatalog(name)
        return
      }
      if (isLost) this.#reportMissingLog(name)
      // A log that replaces a lost log needs a new id prefix. Its sequence numbers start over, so
      // it would otherwise issue the lost log's ids again.
      const { random } = this.#context.broker
      part = topics.create(name, isLost ? restoredIdPrefix(random(), random()) : partition.idPrefix)
      applyEntry(part, entry!, NEVER)
    }
    part?.shareKeysWith(entry && this.#context.otherLogsOf(entry, this.#leader.shard))
    if (part === undefined || topics.isJoined(part)) return
    // The former leader has applied a later catalog entry than this node has read. Joining now
    // would apply older settings and channels.
    if (this.#isAhead(part)) return
    if (entry !== undefined) applyEntry(part, entry, may)
    topics.join(part)
  }

  async #updateAfterReadingCatalog(name: TopicName): Promise<void> {
    try {
      await this.#context.catalog.refresh()
    } catch {
      // The next poll tries again.
      return
    }
    this.#hasReadCatalog = true
    this.update(name)
  }

  #reportMissingLog(name: TopicName): void {
    const what = `NATS has lost the partition of topic ${name} in shard ${this.#leader.shard}`
    this.#context.logger.error(`${what}: its messages are lost, and it starts empty`, {
      about: 'loss',
    })
    this.#context.metrics.addLoss({ what, stream: String(this.#leader.shard) })
  }

  /**
   * Gives a replicated topic a log in this shard, unless the topic already has one here.
   *
   * @throws {NotDelivered}, or file system errors.
   */
  addLog(name: TopicName, idPrefix: number): void {
    this.#logs.checkServes(name)
    if (this.#logs.topics!.find(name) !== undefined) return
    const part = this.#logs.topics!.create(name, idPrefix)
    const entry = this.#context.catalog.get(name)
    if (entry !== undefined) applyEntry(part, entry, NEVER)
    this.update(name)
  }

  /** Deletes logs that the catalog no longer lists. */
  removeLogs(names: readonly TopicName[]): void {
    try {
      for (const name of names) this.#logs.topics!.remove(name)
    } catch (error) {
      const text = `cannot delete a log in shard ${this.#leader.shard} - ${(error as Error).message}`
      this.#context.logger.error(text)
      this.#leader.onStorageFailure()
    }
  }

  /**
   * The logs that are not served, because they have a later catalog version than this node has
   * read.
   */
  get aheadOfCatalog(): TopicPart[] {
    if (!this.#logs.isOpen) return []
    return this.#logs.topics!.parts.filter((part) => this.#isAhead(part))
  }

  #isAhead({ name, catalogVersion = 0 }: TopicPart): boolean {
    return catalogVersion > (this.#context.catalog.get(name)?.version ?? 0)
  }

  /** Resolves once the stream has this version of a topic's entry. @throws {NotDelivered} */
  async sync(topic: TopicName, version: number): Promise<void> {
    const { catalog } = this.#context
    if ((catalog.get(topic)?.version ?? 0) < version) await catalog.refresh()
    this.#logs.checkServes(topic)
    if ((catalog.get(topic)?.version ?? 0) < version) throw new NotDelivered('its catalog lags')
    // Confirm nothing while the former leader may still act. That node could deliver from a channel
    // that was paused or emptied, and would treat a confirmed partition that it lacks as lost.
    if (!this.#mandate.hasFormerEnded) throw new NotDelivered('its former leader may still deliver')
    this.update(topic)
    await this.#term.writer.written()
    if (this.#mandate.isRevoked) throw new NotDelivered('its leader is stepping down')
  }

  /**
   * A topic's log, if that log is a partition of the target's layout.
   *
   * @throws {NotDelivered}
   */
  partitionOf({ topic, generation }: Target): TopicPart | undefined {
    this.#logs.checkServes(topic)
    const { catalog } = this.#context
    const entry = catalog.get(topic)
    const part = this.#logs.topics!.find(topic)
    const known = entry?.version ?? 0
    if (known < Math.max(generation, part?.catalogVersion ?? 0) || part?.conversion !== undefined) {
      catalog.refresh().catch(() => undefined)
      throw new NotDelivered('its catalog lags')
    }
    if (part === undefined && !this.#hasReadCatalog && hasHadLog(entry!, this.#leader.shard)) {
      void this.#updateAfterReadingCatalog(topic)
      throw new NotDelivered('its catalog may lag')
    }
    return entry!.layout?.generation === generation ? part : undefined
  }
}
