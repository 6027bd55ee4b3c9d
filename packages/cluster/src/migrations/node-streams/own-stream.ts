import path from 'node:path'

import {
  type Broker,
  isKeptTopic,
  type LogFiles,
  type ReplicaEvents,
  type Replicator,
  type TopicPart,
  type TopicReplica,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { hasMessages } from '../../partitions/remote/earlier-logs.ts'
import { BrokerSource } from '../../replication/compaction/broker-source.ts'
import { listOf, topicFilter } from '../../replication/options.ts'
import type { InheritedState, OwnerRecord } from '../../replication/record/owner-record.ts'
import { retryForever } from '../../replication/retry.ts'
import type { StreamView } from '../../replication/stream/replica-streams.ts'
import type { StreamIndex } from '../../replication/stream/stream-index.ts'
import type { StreamContext, StreamTerm } from '../../replication/term/stream-term.ts'
import type { OwnContext, ReadyStream } from './context.ts'
import type { DeletedStreams } from './deleted-streams.ts'
import { leaveStream } from './leaving.ts'
import { type Node, OwnRecords } from './own-records.ts'
import { Reports } from './reports.ts'
import { Startup } from './startup.ts'

/** The most topics that an owner record lists as used, which keeps the record small. */
const MAX_USED_TOPICS = 100
/** A poll can race with a purge, so damage counts only after two consecutive polls. */
const DAMAGED_POLLS = 2
/** How long the other nodes leave the stream of a stopped node alone, so that the node can return. */
const STOPPED_WAIT_MS = 300_000
const NEVER_OPENED = 'there was no quorum of NATS servers since nsqd started'

/**
 * Opens a node's replicated topics. If 0.9.0 has left the data path a stream of its own, the node
 * goes on writing that stream until the logs have moved into shards. No node creates such a stream.
 */
export class OwnStream implements Replicator {
  closedBecause: string | undefined = NEVER_OPENED
  isStreamless: boolean
  readonly isReplicated: (name: string) => boolean
  readonly raised = {
    names: new Set<string>(),
    copy: (epoch: number): void => this.#term!.addTopic(epoch),
  }
  /** The last reason why the topics could not be opened at the start. Empty once they are open. */
  openError = ''
  readonly #node: Node
  readonly #patterns: string
  readonly #signal: AbortSignal
  readonly #records: OwnRecords
  #context!: OwnContext
  #term: StreamTerm | undefined
  #startup: Startup | undefined
  /** The index of the resumed stream, while its topics are being opened. */
  #resumed: StreamIndex | undefined
  #isStarted = false
  /** Outlasts a failed attempt to open the topics, after which `.home` is gone. */
  #mustRenew = false
  #damagedPolls = 0

  /** @param patterns as in `--replicated-topics`. @throws what the file system reports. */
  constructor(node: Node, files: LogFiles, patterns: string, signal: AbortSignal) {
    this.#node = node
    this.#patterns = patterns
    const isSelected = topicFilter(patterns)
    this.isReplicated = (name) => isSelected(name) || this.raised.names.has(name)
    this.#signal = signal
    this.#records = new OwnRecords(node, () => this.#context.streams.replicaStreams.presence.id)
    this.isStreamless = files.readWhole(this.#file) === undefined
  }

  // ---- Called by the broker -------------------------------------------------------------------------------------

  replicaOf(name: TopicName, epoch: number, events: ReplicaEvents): TopicReplica {
    // A local topic has acknowledged its messages without the stream, so their ids remain taken.
    const wasLocal = !this.#isStarted && this.#startup!.formerlyLocal.has(name)
    const end =
      this.#resumed === undefined || wasLocal ? Infinity : this.#resumed.topics.get(epoch)?.end
    return this.#term!.replicaOf(epoch, events, end ?? 0)
  }

  nextEpoch(last: number): number {
    return this.isStreamless ? last + 1 : this.#records.epochs!.next(last)
  }

  keepsRunLabel(label: string): boolean {
    return !this.isStreamless && label.startsWith(this.#runLabel(''))
  }

  /**
   * The label in `.running`. After a crash, the label proves that every publish to the selected
   * topics went through this stream.
   */
  #runLabel(streamName: string): string {
    return `replicating ${listOf(this.#patterns).join(',')} to ${streamName}`
  }

  // ---- Called by the rest of the cluster layer ------------------------------------------------------------------

  /** Undefined unless the topics are open on a stream. */
  get term(): StreamTerm | undefined {
    return this.#term
  }

  /**
   * For a topic that has just been opened: the sequence number below which the messages were
   * certainly published by a run that replicated the topic, and that therefore applied the
   * cluster's catalog.
   */
  followedEnd(topic: string): number {
    return this.#isStarted ? Infinity : (this.#startup?.followedEnd(topic) ?? 0)
  }

  /**
   * Records a graceful shutdown. The broker must be closed.
   *
   * @param isDrained whether the backlog is empty, so that other nodes need not wait for this one.
   * @throws what the file system reports.
   */
  async stop(isDrained: boolean): Promise<void> {
    const term = this.#term
    if (term === undefined) return
    const used = this.#context.broker.replicated.usedTopics()
    const waitMs = isDrained ? 0 : STOPPED_WAIT_MS
    await term.stop(waitMs, used && used.length <= MAX_USED_TOPICS ? used : undefined)
  }

  /** Whether an owner record with this key was written from this data path. */
  hasKey(key: string): boolean {
    return key === this.#records.key
  }

  /** Builds this node's owner record, for any stream. */
  ownerRecord(inherited: InheritedState): OwnerRecord {
    return this.#records.of(inherited)
  }

  /** The catalog revision that this node's owner records state. See `OwnerRecord.catalog`. */
  get catalogRevision(): number | undefined {
    return this.#records.catalogRevision
  }

  set catalogRevision(revision: number | undefined) {
    this.#records.catalogRevision = revision
  }

  async #writeOwnerRecord(): Promise<void> {
    const writer = this.#term?.writer
    if (writer === undefined) throw new Error('this node has no replica stream')
    writer.writeOwnerRecord()
    await writer.settled()
  }

  // ---- Startup --------------------------------------------------------------------------------------------------

  /** Opens the topics as soon as that is safe. @throws {StartupError} or the abort reason. */
  async open(
    broker: Broker,
    streams: StreamContext,
    deleted: DeletedStreams,
    onFailure: () => void,
  ): Promise<void> {
    this.#context = {
      streams,
      broker,
      node: this.#node,
      patterns: this.#patterns,
      file: this.#file,
      signal: this.#signal,
      records: this.#records,
      reports: new Reports(streams),
      deleted,
      isContinuous: (streamName) => broker.replicated.runLabel === this.#runLabel(streamName),
      writeOwnerRecord: () => this.#writeOwnerRecord(),
      serve: (stream) => this.#serve(stream),
      openStreamless: (renews) => this.#openStreamless(renews),
    }
    const startup = new Startup(this.#context)
    this.#startup = startup
    await this.#retry(() => startup.attempt(), onFailure)
    this.#isStarted = true
  }

  #retry(attempt: () => Promise<void>, onFailure?: () => void): Promise<void> {
    const { clock, logger } = this.#context.streams
    return retryForever(clock, this.#signal, attempt, ({ message }) => {
      const what = this.closedBecause ? 'the topics stay closed' : 'the replica stream stays'
      logger.warn(`${what} for now - ${message}`, { about: 'cluster' })
      this.failedToOpen(message)
      onFailure?.()
    })
  }

  async #retryLogged(attempt: () => Promise<void>): Promise<void> {
    try {
      await this.#retry(attempt)
    } catch (error) {
      if (!this.#signal.aborted) this.#context.streams.logger.error((error as Error).message)
    }
  }

  /** Passes NATS's reason on to operators and to refused clients. */
  failedToOpen(reason: string): void {
    if (this.#isStarted) return
    this.openError = reason
    this.closedBecause = `${NEVER_OPENED} (${reason})`
  }

  get #file(): string {
    return path.join(this.#node.dataPath, 'topics', '.home')
  }

  #openStreamless(renews: boolean): void {
    this.#signal.throwIfAborted()
    this.#mustRenew ||= renews
    if (!this.isStreamless) this.#removeFile()
    this.isStreamless = true
    this.#term = undefined
    this.closedBecause = undefined
    try {
      this.#context.broker.replicated.open(this.#mustRenew)
      this.openError = ''
    } catch (error) {
      this.closedBecause = (error as Error).message
      throw error
    }
  }

  #removeFile(): void {
    const { files } = this.#context.streams
    files.remove(this.#file)
    files.syncFolder(path.dirname(this.#file))
  }

  async #serve({ term, streamIndex, record }: ReadyStream): Promise<void> {
    const { broker, streams } = this.#context
    this.#signal.throwIfAborted()
    // The stream may have been lost while it was being read, before `onLost` was set.
    if (term.state === 'ended')
      throw new Error(`replica stream ${term.name} was taken over meanwhile`)
    this.#term = term
    this.#resumed = streamIndex
    try {
      this.closedBecause = undefined
      this.openError = ''
      broker.replicated.open()
      const source = new BrokerSource(() => this.#logs)
      const options = { key: this.#records.key, patterns: this.#patterns, record, file: this.#file }
      term.begin(streamIndex, source, options)
      this.#labelRun(term)
      term.savePositionIn(path.dirname(this.#file), term.name)
    } catch (error) {
      this.closedBecause = (error as Error).message
      await broker.replicated.close()
      term.close()
      this.#term = undefined
      throw error
    } finally {
      this.#resumed = undefined
    }
    term.onLost = () => void this.#lost(term, 'was taken over by another node')
    if (this.#records.openingMs !== undefined) {
      this.#records.openingMs = undefined
      term.writer.writeOwnerRecord()
    }
    streams.logger.info(`replica stream ${term.name} open, term ${term.writer.term}`)
    if (term.unreplicatedBytes > 0)
      streams.logger.info(`${term.unreplicatedBytes} bytes are not replicated yet`)
  }

  get #logs(): TopicPart[] {
    return this.#context.broker.list().map(({ own }) => own)
  }

  /** On a full disk, the stream can do without the label. The only cost is that the next start discards less. */
  #labelRun({ name }: StreamTerm): void {
    try {
      this.#context.broker.replicated.labelRun(this.#runLabel(name))
    } catch (error) {
      if (!isFull(error)) throw error
    }
  }

  // ---- The end of the stream ------------------------------------------------------------------------------------

  /** Another node has the stream and its backlog, because this node was paused or cut off. */
  async #lost(term: StreamTerm, what: string): Promise<void> {
    const { broker, streams } = this.#context
    streams.logger.error(`replica stream ${term.name} ${what}`, { about: 'cluster' })
    this.closedBecause = 'this node is giving up its replica stream'
    const lost = { streamName: term.name, coverage: term.coverage() }
    await this.#retryLogged(async () => {
      await broker.replicated.close()
      await leaveStream(this.#context, lost)
    })
  }

  /**
   * Checks a listing for whether the stream was deleted, has lost records, or fills NATS.
   *
   * @param last the last acknowledged record when the poll began.
   */
  poll(views: readonly StreamView[], last: number): void {
    const term = this.#term
    if (term?.state !== 'serving') return
    if (term.isStuckFull) return void this.#end(term, true)
    const view = views.find(({ streamName }) => streamName === term.name)
    this.#damagedPolls = term.isDamaged(view, last) ? this.#damagedPolls + 1 : 0
    if (this.#damagedPolls >= DAMAGED_POLLS) void this.#damaged(term, view === undefined)
  }

  async #damaged(term: StreamTerm, isGone: boolean): Promise<void> {
    const { deleted, reports } = this.#context
    term.close()
    let wasDelivered = false
    await this.#retryLogged(async () => {
      wasDelivered = isGone && (await deleted.isSettled(term.name))
    })
    if (this.#signal.aborted) return
    if (wasDelivered) return this.#lost(term, 'was delivered by another node')
    reports.damage(term.name, isGone ? 'is gone' : 'has lost records')
    reports.countLoss(term.name)
    await this.#end(term, false)
  }

  /** Deletes the stream if every topic has a home, and its messages have left this node's log. */
  finishIfMoved(): void {
    const term = this.#term
    if (term?.state !== 'serving' || term.writer.isWaitingLong) return
    const { broker } = this.#context
    for (const { name, own, router } of broker.list()) {
      if (own.replica === undefined) continue
      if (own.intake.isDirty || own.replica.ackedSequence !== Infinity) return
      if (own.conversion !== undefined || (router === undefined && !isKeptTopic(name))) return
      if (hasMessages(own) && !broker.replicated.isOfLocalTopic(name)) return
    }
    term.writer.markObsolete()
    void this.#end(term, true)
  }

  /** Lets the open topics go on without the stream. */
  async #end(term: StreamTerm, isDeleted: boolean): Promise<void> {
    const { broker, deleted, streams } = this.#context
    const logs = this.#logs.filter(({ isReplicated }) => isReplicated)
    term.close()
    this.#term = undefined
    this.isStreamless = true
    await this.#retryLogged(async () => {
      await Promise.all(logs.filter((log) => !log.isExiting).map((log) => log.endReplicating()))
      broker.replicated.labelRun('')
      // From here on, a restart does not look for the stream, and another node can delete it.
      this.#removeFile()
      if (!isDeleted) return
      // A full NATS may take no write before the stream is gone, so this node keeps nothing then.
      if (streams.replicaStreams.fullBecause?.(term.name) === undefined)
        await deleted.inherit(this.#records.inherited)
      await streams.replicaStreams.delete(term.name)
      streams.logger.info(`replica stream ${term.name} is no longer needed, and is deleted`)
    })
  }
}
