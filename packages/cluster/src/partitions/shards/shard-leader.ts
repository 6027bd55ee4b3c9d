import assert from 'node:assert/strict'

import {
  type AwaitedLeases,
  finishHandlers,
  isDeadLetterTopic,
  type Leadership,
  restoredIdPrefix,
  runningHandlers,
  ShardTopics,
  type TopicPart,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { MANDATE_MS } from '../../detection/times.ts'
import { StreamTerm, type TermState } from '../../replication/term/stream-term.ts'
import type { Claim } from '../../replication/term/claim.ts'
import { ALWAYS, applyEntry, IF_EMPTY, isDeleted, NEVER } from '../catalog/apply.ts'
import { hasHadLog, outcomeOf, partitionsInUse } from '../catalog/entry.ts'
import { appendBatch } from '../forwarding/append.ts'
import type { Stall } from '../forwarding/forwarder.ts'
import type { Target } from '../peers/messages.ts'
import { NotDelivered } from '../../replication/transport.ts'
import type { History } from '../../replication/record/history.ts'
import type { Position } from '../../replication/term/position-file.ts'
import type { LocalCopy } from './local-copy.ts'
import type { ShardContext } from './context.ts'
import type { Waiter } from './opening/opening-queue.ts'
import { ShardOpening } from './opening/shard-opening.ts'
import { renewedPrefixes } from './stream-instances.ts'
import { CHECK_MS, MAX_UNREADABLE_POLLS } from './times.ts'
import type { ReadTopics } from '../../replication/reading/read-topics.ts'
import type { StreamIndex } from '../../replication/stream/stream-index.ts'
import type { StreamWriter } from '../../replication/stream/writer.ts'

/** What it takes to copy logs into a shard. */
export interface ShardAccess {
  readonly context: ShardContext
  readonly topics: ShardTopics
  readonly writer: StreamWriter
  isServing(): boolean
  /** Must be called once, when the copies are open or removed. */
  release(): void
}

/**
 * One term of this node as the leader of a shard. It sends heartbeats from the claim on.
 *
 * The shard is `restoring` until all its logs are open, so only {@link isServing} proves that a log
 * which {@link find} does not return is absent. Before that, it {@link serves} single topics. See ADR 94.
 */
export class ShardLeader implements Leadership {
  readonly shard: number
  readonly localCopy: LocalCopy
  readonly history: History
  /** Called when {@link state} has changed. */
  onChange: () => void = () => undefined
  readonly #context: ShardContext
  readonly #claim: Claim
  /** Until then the former leader may still deliver. */
  readonly #formerMandateEndMs: number
  readonly #term: StreamTerm
  #topics: ShardTopics | undefined
  /** Set from the end of the reading until all logs are open. */
  #opening: ShardOpening | undefined
  /** Whether the open logs are served meanwhile. */
  #servesEarly = false
  #isHandingOver = false
  /** Whether it has read the catalog since the claim. Only a missing log makes it do so. */
  #hasReadCatalog = false
  #hasFailed = false
  #isDeliveryHeld = false
  #openBatches = 0
  #unreadablePolls = 0

  constructor(
    context: ShardContext,
    localCopy: LocalCopy,
    claim: Claim,
    history: History,
    formerMandateEndMs: number,
  ) {
    this.shard = localCopy.shard
    this.localCopy = localCopy
    this.#context = context
    this.#claim = claim
    this.#formerMandateEndMs = formerMandateEndMs
    this.history = history
    this.#term = new StreamTerm(context, claim, () => ({ ...context.ownerRecord(), history }))
    this.#term.onLost = () => this.#abandon('another node has taken over')
    this.#term.onRecord = () => this.#resumeStoppedDelivery()
    void this.#waitOutFormerMandate().then(() => this.#resumeStoppedDelivery())
  }

  #resumeStoppedDelivery(): void {
    if (!this.#isDeliveryHeld || this.#hasEnded) return
    this.#isDeliveryHeld = false
    this.#topics?.resumeDelivery()
  }

  get #hasFormerMandateEnded(): boolean {
    return this.#context.clock.now() >= this.#formerMandateEndMs
  }

  #waitOutFormerMandate(): Promise<void> {
    return this.#waitFor(() => this.#hasFormerMandateEnded, Infinity)
  }

  get state(): TermState {
    return this.#term.state
  }

  /** Whether the term ended by {@link release}, so that no mandate remains. */
  get isReleased(): boolean {
    return this.#term.outcome === 'stopped'
  }

  get term(): number {
    return this.#claim.term.number
  }

  /** Tells this term from another with the same number, which NATS has forgotten. */
  get writer(): string {
    return Buffer.from(this.#claim.term.writer).toString('hex')
  }

  get lastRecord(): number {
    return this.#term.writer.last
  }

  /** What the local copy holds once it is complete. */
  get position(): Position {
    const {
      term,
      writer,
      history,
      localCopy: { stream },
    } = this
    return (
      this.#term.position ?? {
        stream,
        term,
        writer,
        history,
        isStandby: false,
        record: this.#claim.number,
      }
    )
  }

  get purgedRecord(): number {
    return this.#term.purgedRecord
  }

  get streamBytes(): number {
    return this.#term.bytes
  }

  /** Whether it serves the logs that are open, and has more to open. */
  get isOpening(): boolean {
    return this.state === 'restoring' && this.#servesEarly
  }

  /** Whether all its logs are open. */
  get isOpen(): boolean {
    return this.state === 'serving' || this.state === 'finishing'
  }

  /** Whether it takes publishes to the logs that are open. */
  get takesPublishes(): boolean {
    return this.isOpen || this.isOpening
  }

  /** Whether all its logs are open, and have nothing that failed to reach the stream. */
  get isServing(): boolean {
    return this.isOpen && !this.#hasFailed
  }

  /** Like {@link isServing}, for one topic with its dead letters and records. */
  serves(topic: string): boolean {
    return this.#hasOpened(topic) && !this.#hasFailed
  }

  #hasOpened(topic: string): boolean {
    return this.isOpen || (this.isOpening && this.#opening!.isOpen(topic))
  }

  /** Opens a topic before those that nobody waits for. */
  prioritize(topic: string, waiter: Waiter): void {
    this.#opening?.prioritize(topic, waiter)
  }

  get #hasMandate(): boolean {
    const sinceMs = this.#context.clock.now() - this.#term.writer.lastConfirmedMs
    return sinceMs < MANDATE_MS && !this.#hasFailed
  }

  /** For at least this long, no node that takes the shard from this one delivers. */
  get mandateLeftMs(): number {
    return this.#term.writer.lastConfirmedMs + MANDATE_MS - this.#context.clock.now()
  }

  /** Set while it serves without a mandate, and so neither delivers nor takes publishes. */
  get stall(): Stall | undefined {
    const ms = this.#context.clock.now() - this.#term.writer.lastConfirmedMs
    if (!this.takesPublishes || ms < MANDATE_MS) return undefined
    return { ms, reason: 'NATS does not acknowledge the writes of its leader' }
  }

  get mayDeliver(): boolean {
    if (this.takesPublishes && this.#hasMandate && this.#hasFormerMandateEnded) return true
    this.#isDeliveryHeld = true
    return false
  }

  get takesDeadLetters(): boolean {
    return this.#context.disk.takesDeadLetters
  }

  onStorageFailure(): void {
    this.#fail(this.#term.writer.refusal ?? 'the local copy cannot be written')
  }

  onDamage(file: string): void {
    this.#fail(`${file} in the local copy is damaged, so the shard is restored again`)
  }

  #fail(reason: string): void {
    if (this.#hasFailed) return
    this.#hasFailed = true
    this.#context.clock.soon(() => this.end(reason))
  }

  /** A log that it serves. */
  find(topic: string): TopicPart | undefined {
    const part = this.#hasOpened(topic) ? this.#topics?.find(topic) : undefined
    return part?.conversion === undefined ? part : undefined
  }

  /** Whether logs are being copied into the shard. A handover would undo that work. */
  get isReserved(): boolean {
    return this.#term.incomingCopies > 0
  }

  /** Call only while {@link isServing}. */
  reserve(): ShardAccess {
    assert(this.isServing, `shard ${this.shard} is not served`)
    this.#term.incomingCopies += 1
    return {
      context: this.#context,
      topics: this.#topics!,
      writer: this.#term.writer,
      isServing: () => this.isServing,
      release: () => void (this.#term.incomingCopies -= 1),
    }
  }

  // ---- Start ----------------------------------------------------------------------------------------------------

  /** Rebuilds the logs from the stream and serves them. Returns why that failed, if it did, which ends the term. */
  async restore(): Promise<string | undefined> {
    const { clock, logger } = this.#context
    const startMs = clock.now()
    try {
      const { streamIndex, read } = await this.localCopy.readTopics(this.#claim)
      if (this.state !== 'restoring') return undefined
      const opening = this.#beginOpening(streamIndex, read)
      await opening.run()
      if (this.state !== 'restoring') return undefined
      this.localCopy.removeScratch()
      this.#term.begin(streamIndex, opening.source)
      this.#opening = undefined
    } catch (error) {
      if (this.state !== 'restoring') return undefined
      const failure = `cannot restore shard ${this.shard} - ${(error as Error).message}`
      logger.error(failure, { about: 'cluster' })
      await this.release()
      return failure
    }
    this.updateAll()
    if (!this.#servesEarly) this.#topics!.resumeDelivery()
    const ms = Math.round(clock.now() - startMs)
    logger.info(`leading shard ${this.shard} in term ${this.term}, restored in ${ms} ms`)
    this.onChange()
    return undefined
  }

  #beginOpening(streamIndex: StreamIndex, read: ReadTopics): ShardOpening {
    const { folder, stream, preparedIds } = this.localCopy
    assert(this.#topics === undefined, `shard ${this.shard} has been restored already`)
    this.#term.savePositionIn(folder, stream)
    const topics = this.#mount(streamIndex, read.epochs)
    const onOpened = (parts: readonly TopicPart[]): void => this.#opened(parts)
    const opening = new ShardOpening(this.#context, { read, topics, preparedIds, onOpened })
    this.#topics = topics
    this.#opening = opening
    this.#term.beginOpening(streamIndex, opening)
    // An older node waits for the whole shard. Its workers' leases would expire, and its ephemeral channels miss messages.
    if (opening.leftCount > 1 && this.#context.allKnowOpening()) void this.#serveEarly()
    return opening
  }

  /** @param stored the epoch of each log. */
  #mount(streamIndex: StreamIndex, stored: ReadonlyMap<TopicName, number>): ShardTopics {
    const { broker, catalog, files } = this.#context
    return new ShardTopics(broker, {
      label: `SHARD(${this.shard})`,
      dataPath: this.localCopy.folder,
      files,
      stored: stored.keys(),
      leadership: this,
      catalogVersionOf: (name) => catalog.get(name)?.version ?? 0,
      isPartitioned: (name) => catalog.get(name)?.layout !== undefined,
      renewedPrefixOf: renewedPrefixes(this.shard, this.#context.instanceOf(this.shard)),
      replicator: this.#term.replicator(
        (last) => Math.max(last, ...stored.values(), ...streamIndex.topics.keys()) + 1,
      ),
    })
  }

  async #serveEarly(): Promise<void> {
    this.#servesEarly = true
    // The first record of the term gives the mandate.
    await this.#term.writer.settled().catch(() => undefined)
    if (this.isOpening) this.onChange()
  }

  #opened(parts: readonly TopicPart[]): void {
    if (this.state !== 'restoring') return
    for (const { name } of parts) this.update(name)
    const kept = parts.filter(({ isExiting }) => !isExiting)
    for (const { gate } of kept) {
      gate.setHandingOver(this.#isHandingOver)
      gate.endOpening()
    }
    if (this.isOpening) this.#context.onOpened(this.shard, kept)
  }

  /** Runs once a second. The heartbeats of a node that cannot read would keep every other node from claiming the shard. */
  checkRestore(): void {
    if (this.state !== 'restoring' || this.#opening !== undefined) return
    const { pageFailure } = this.localCopy
    if (pageFailure === undefined) this.#unreadablePolls = 0
    else if (this.#hasMandate && ++this.#unreadablePolls >= MAX_UNREADABLE_POLLS) {
      this.localCopy.giveUp(`this node cannot read from NATS: ${pageFailure}`)
    }
  }

  // ---- The catalog ----------------------------------------------------------------------------------------------

  updateAll(): void {
    if (!this.takesPublishes) return
    const partitioned = this.#context.catalog.entries.filter(({ layout }) => layout !== undefined)
    for (const { name } of [...this.#topics!.parts, ...partitioned]) this.update(name)
  }

  /** Creates, deletes or updates the topic's log in this shard, and joins it to the broker's topic. */
  update(name: TopicName): void {
    if (!this.serves(name)) return
    try {
      this.#update(this.#topics!, name)
      if (this.#context.disk.isBroken) this.onStorageFailure()
    } catch (error) {
      const { message } = error as Error
      this.#context.logger.error(`cannot update topic ${name} in shard ${this.shard} - ${message}`)
      this.onStorageFailure()
    }
  }

  /** Keeps or removes the frozen copy of a node's log. Returns false while the catalog does not say which. */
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
    // Earlier releases create a log of dead letters without a version, so it may be newer than the deletion of its topic.
    const may = isDeadLetterTopic(name) && part?.catalogVersion === undefined ? IF_EMPTY : ALWAYS
    if (part !== undefined && entry !== undefined && isDeleted(part, entry, may)) {
      topics.remove(name)
      part = undefined
    }
    const partition = partitionsInUse(entry?.layout).find(({ shard }) => shard === this.shard)
    if (part === undefined && partition !== undefined) {
      if (!this.#hasMandate && hasHadLog(entry!, this.shard)) {
        // Another node may lead by now, so a log that this copy lacks need not be missing from the stream.
        void this.#waitFor(() => this.#hasMandate, Infinity).then(() => this.update(name))
        return
      }
      const isLost = hasHadLog(entry!, this.shard)
      if (isLost && !this.#hasReadCatalog) {
        // The former leader may have applied a deletion that this node has not read yet.
        void this.#updateAfterReadingCatalog(name)
        return
      }
      if (isLost) this.#reportMissingLog(name)
      // A new log counts from the start, so it would issue the lost one's ids again.
      const { random } = this.#context.broker
      part = topics.create(name, isLost ? restoredIdPrefix(random(), random()) : partition.idPrefix)
      applyEntry(part, entry!, NEVER)
    }
    if (part === undefined || topics.isJoined(part)) return
    // The previous leader knew more of the catalog. Joining now would apply older settings and channels.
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
    const what = `NATS has lost the partition of topic ${name} in shard ${this.shard}`
    this.#context.logger.error(`${what}: its messages are lost, and it starts empty`, {
      about: 'loss',
    })
    this.#context.metrics.addLoss({ what, stream: String(this.shard) })
  }

  /** Gives an unpartitioned topic a log in this shard, unless it has one. @throws {NotDelivered}, or file system errors. */
  addLog(name: TopicName, idPrefix: number): void {
    this.#checkServes(name)
    if (this.#topics!.find(name) !== undefined) return
    const part = this.#topics!.create(name, idPrefix)
    const entry = this.#context.catalog.get(name)
    if (entry !== undefined) applyEntry(part, entry, NEVER)
    this.update(name)
  }

  /** The logs that are not served because the catalog lags behind them. */
  get aheadOfCatalog(): TopicPart[] {
    if (!this.isOpen) return []
    return this.#topics!.parts.filter((part) => this.#isAhead(part))
  }

  #isAhead({ name, catalogVersion = 0 }: TopicPart): boolean {
    return catalogVersion > (this.#context.catalog.get(name)?.version ?? 0)
  }

  /** Resolves once the stream has this version of a topic's entry. @throws {NotDelivered} */
  async sync(topic: TopicName, version: number): Promise<void> {
    const { catalog } = this.#context
    if ((catalog.get(topic)?.version ?? 0) < version) await catalog.refresh()
    this.#checkServes(topic)
    if ((catalog.get(topic)?.version ?? 0) < version) throw new NotDelivered('its catalog lags')
    // It could still deliver from a channel that was paused or emptied, and would take a confirmed partition that it lacks for lost.
    if (!this.#hasFormerMandateEnded) throw new NotDelivered('its former leader may still deliver')
    this.update(topic)
    await this.#term.writer.written()
    if (this.#hasFailed) throw new NotDelivered('its leader is stepping down')
  }

  /** Resolves once everything done so far is in the stream. @throws {StreamLost} */
  async written(): Promise<void> {
    try {
      await this.#term.writer.written()
    } catch (error) {
      // The last record of a handover follows all others.
      if (!this.#term.isStopRecorded) throw error
    }
  }

  // ---- Publishing -----------------------------------------------------------------------------------------------

  /** Appends a forwarded batch. @throws {NotDelivered} if nothing was appended. */
  async append(batch: Buffer): Promise<Buffer> {
    this.#checkMandate()
    this.#openBatches += 1
    this.#term.writer.countBatch()
    try {
      return await appendBatch(batch, (target) => this.#partitionOf(target))
    } finally {
      this.#openBatches -= 1
    }
  }

  /** A topic's log under the target's layout or a later one, if no other node can have changed it. @throws {NotDelivered} */
  currentPart(target: Target): TopicPart | undefined {
    this.#checkMandate()
    return this.#partitionOf(target) ?? this.find(target.topic)
  }

  #checkMandate(): void {
    if (!this.takesPublishes || this.#hasFailed) throw new NotDelivered('its leader is changing')
    if (!this.#hasMandate) throw new NotDelivered('its leader has no quorum of NATS servers')
  }

  /** The caller's sender tries again. */
  #checkServes(topic: TopicName): void {
    if (this.serves(topic)) return
    this.prioritize(topic, 'request')
    throw new NotDelivered(
      this.isOpening ? `its leader has yet to open topic ${topic}` : 'its leader is changing',
    )
  }

  #partitionOf({ topic, generation }: Target): TopicPart | undefined {
    this.#checkServes(topic)
    const { catalog } = this.#context
    const entry = catalog.get(topic)
    const part = this.#topics!.find(topic)
    const known = entry?.version ?? 0
    if (known < Math.max(generation, part?.catalogVersion ?? 0) || part?.conversion !== undefined) {
      catalog.refresh().catch(() => undefined)
      throw new NotDelivered('its catalog lags')
    }
    if (part === undefined && !this.#hasReadCatalog && hasHadLog(entry!, this.shard)) {
      void this.#updateAfterReadingCatalog(topic)
      throw new NotDelivered('its catalog may lag')
    }
    return entry!.layout?.generation === generation ? part : undefined
  }

  // ---- End ------------------------------------------------------------------------------------------------------

  /** Durable channels deliver nothing more. Publishes and responses are still taken. */
  stopDeliveries(): void {
    this.#isHandingOver = true
    if (this.#term.setFinishing(true)) this.onChange()
    for (const part of this.servedParts) part.gate.setHandingOver(true)
  }

  resumeDeliveries(): void {
    this.#isHandingOver = false
    if (this.#term.setFinishing(false)) this.onChange()
    for (const part of this.servedParts) part.gate.setHandingOver(false)
  }

  /** Holds back deliveries and waits for those in flight. Returns how many are left at `endMs`. */
  finishHandlers(endMs: number, awaited: AwaitedLeases): Promise<number> {
    this.stopDeliveries()
    return finishHandlers(this.#context.clock, () => this.servedParts, endMs, awaited)
  }

  /** Whether it delivers to a connection of this node that has not asked for leases. */
  get hasPlainSubscribers(): boolean {
    const channels = this.servedParts.flatMap((part) => [...part.channels.values()])
    return channels.some(
      ({ isEphemeral, channel }) =>
        !isEphemeral && channel.subscribers.some(({ holder }) => holder === undefined),
    )
  }

  runningHandlers(awaited: AwaitedLeases): number {
    return runningHandlers(this.servedParts, awaited)
  }

  get servedParts(): readonly TopicPart[] {
    return this.#topics?.parts.filter(({ name }) => this.#hasOpened(name)) ?? []
  }

  /**
   * Ends the term with a last checkpoint and a record that lets any node claim the shard at once.
   * Messages in flight are redelivered, unless they are leased.
   *
   * @param beforeCheckpoint called in the tick of that checkpoint.
   */
  async release(beforeCheckpoint?: (parts: readonly TopicPart[]) => void): Promise<void> {
    // The next leader delivers at once.
    if (!this.#hasFormerMandateEnded) await this.#waitOutFormerMandate()
    if (!this.#term.beginClosing()) return
    this.onChange()
    await this.#waitFor(() => this.#openBatches === 0, this.#context.quorumTimeoutMs)
    if (this.#hasEnded) return
    beforeCheckpoint?.(this.#topics?.parts ?? [])
    this.#close()
    await this.#term.stop(0)
    if (this.isReleased) this.onChange()
  }

  get #hasEnded(): boolean {
    return this.state === 'ended'
  }

  async #waitFor(isDone: () => boolean, limitMs: number): Promise<void> {
    const { clock } = this.#context
    const endMs = clock.now() + limitMs
    while (!this.#hasEnded && !isDone() && clock.now() < endMs) {
      await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve))
    }
  }

  /** Ends the term at once. No later term uses its local copy. */
  end(reason: string): void {
    if (!this.#hasEnded) this.#abandon(reason)
  }

  #abandon(reason: string): void {
    this.#hasFailed = true
    this.#context.logger.warn(`no longer leading shard ${this.shard}: ${reason}`, {
      about: 'cluster',
    })
    this.#term.close()
    this.#close()
    this.onChange()
  }

  #close(): void {
    this.#opening?.stop()
    this.localCopy.close()
    void this.#topics?.close()
  }
}
