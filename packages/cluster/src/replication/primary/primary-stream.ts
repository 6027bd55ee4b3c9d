import path from 'node:path'

import type { Broker, ReplicaEvents, Replicator, TopicReplica } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { BrokerSource } from '../compaction/broker-source.ts'
import { listOf, topicFilter } from '../options.ts'
import {
  type InheritedState,
  mergeInheritedStates,
  type OwnerRecord,
} from '../record/owner-record.ts'
import { retryForever } from '../retry.ts'
import { StreamNotPlaced, type StreamView } from '../stream/replica-streams.ts'
import type { StreamIndex } from '../stream/stream-index.ts'
import { isSettled } from '../term/owners.ts'
import type { StreamContext, StreamTerm } from '../term/stream-term.ts'
import type { PrimaryContext, ReadyStream } from './context.ts'
import { type Node, OwnRecords } from './own-records.ts'
import { Repairs } from './repairs.ts'
import { Reports } from './reports.ts'
import { Startup } from './startup.ts'

/** The most topics that an owner record lists as used, which keeps the record small. */
const MAX_USED_TOPICS = 100

const NEVER_OPENED = 'there was no quorum of NATS servers since nsqd started'
const NOT_PLACED = 'this node cannot create a replica stream'

/**
 * This node's own replica stream, and the topics that are open on that stream. `Startup` finds the
 * first stream, and `Repairs` finds any later stream.
 */
export class PrimaryStream implements Replicator {
  closedBecause: string | undefined = NEVER_OPENED
  readonly isReplicated: (name: string) => boolean
  readonly raised = {
    names: new Set<string>(),
    copy: (epoch: number): void => this.#term!.addTopic(epoch),
  }
  readonly #node: Node
  readonly #patterns: string
  readonly #signal: AbortSignal
  readonly #records: OwnRecords
  #broker!: Broker
  #context!: StreamContext
  #term: StreamTerm | undefined
  #startup: Startup | undefined
  #repairs!: Repairs
  #reports!: Reports
  /** The index of the resumed stream, while its topics are being opened. */
  #resumed: StreamIndex | undefined
  #isStarted = false
  /**
   * The last reason why the topics could not be opened at the start, or why NATS has refused a
   * later stream. Empty once the topics are open.
   */
  openError = ''

  /** @param patterns as in `--replicated-topics`. */
  constructor(node: Node, patterns: string, signal: AbortSignal) {
    this.#node = node
    this.#patterns = patterns
    const isSelected = topicFilter(patterns)
    this.isReplicated = (name) => isSelected(name) || this.raised.names.has(name)
    this.#signal = signal
    this.#records = new OwnRecords(node, () => this.#context.replicaStreams.presence.id)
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
    return this.#records.epochs!.next(last)
  }

  keepsRunLabel(label: string): boolean {
    return label.startsWith(this.#runLabel(''))
  }

  /**
   * The label in `.running`. After a crash, the label proves that every publish to the selected
   * topics went through this stream.
   */
  #runLabel(streamName: string): string {
    return `replicating ${listOf(this.#patterns).join(',')} to ${streamName}`
  }

  #isContinuous(streamName: string): boolean {
    return this.#broker.replicated.runLabel === this.#runLabel(streamName)
  }

  // ---- Called by adoptions and shards ---------------------------------------------------------------------------

  /** Undefined until the first stream is open. */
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

  /** Records a graceful shutdown. The broker must be closed. @throws what the file system reports. */
  async stop(waitMs: number): Promise<void> {
    const term = this.#term
    if (term === undefined) return
    const { replicated } = this.#broker
    const used = replicated.usedTopics()
    await term.stop(waitMs, used && used.length <= MAX_USED_TOPICS ? used : undefined)
  }

  /** Whether an owner record with this key was written from this data path. */
  hasKey(key: string): boolean {
    return key === this.#records.key || key === this.#records.formerKey
  }

  /** Whether a stream was deleted because its backlog had been delivered. */
  isSettled(streamName: string): Promise<boolean> {
    return isSettled(this.#context.replicaStreams, streamName)
  }

  /** Builds this node's owner record. */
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

  /** Whether this process has started the first stream of its data path. */
  get hasNewDataPath(): boolean {
    return this.#startup?.hasNewDataPath === true
  }

  /**
   * Saves the state of an adopted stream in this node's own stream, before the adopted stream is
   * deleted.
   *
   * @throws {StreamLost}
   */
  async inherit(inherited: InheritedState): Promise<void> {
    this.#records.inherited = mergeInheritedStates(this.#records.inherited, inherited)
    await this.#writeOwnerRecord()
  }

  async #writeOwnerRecord(): Promise<void> {
    const writer = this.#term?.writer
    if (writer === undefined) throw new Error('there is no replica stream yet')
    writer.writeOwnerRecord()
    await writer.settled()
  }

  // ---- Startup --------------------------------------------------------------------------------------------------

  /** Opens the topics as soon as their stream is writable. @throws {StartupError} or the abort reason. */
  async open(broker: Broker, context: StreamContext, onFailure: () => void): Promise<void> {
    this.#broker = broker
    this.#context = context
    this.#reports = new Reports(context)
    const primary: PrimaryContext = {
      streams: context,
      broker,
      node: this.#node,
      patterns: this.#patterns,
      file: this.#file,
      signal: this.#signal,
      records: this.#records,
      reports: this.#reports,
      term: () => this.#term,
      isContinuous: (streamName) => this.#isContinuous(streamName),
      writeOwnerRecord: () => this.#writeOwnerRecord(),
      serve: (stream) => this.#serve(stream),
      refuse: (reason) => void (this.closedBecause = reason),
      retryLogged: (attempt) => this.#retryLogged(attempt),
    }
    const startup = new Startup(primary)
    this.#startup = startup
    this.#repairs = new Repairs(primary)
    await this.#retry(() => startup.attempt(), onFailure)
    this.#isStarted = true
  }

  #retry(attempt: () => Promise<void>, onFailure?: () => void): Promise<void> {
    return retryForever(this.#context.clock, this.#signal, attempt, (error) => {
      this.#context.logger.warn(`the topics stay closed for now - ${error.message}`, {
        about: 'cluster',
      })
      if (error instanceof StreamNotPlaced && this.closedBecause !== undefined) {
        this.openError = error.message
        this.closedBecause = `${NOT_PLACED} (${error.message})`
      } else {
        this.failedToOpen(error.message)
      }
      onFailure?.()
    })
  }

  /** Passes NATS's reason on to operators and to refused clients. */
  failedToOpen(reason: string): void {
    if (this.#term !== undefined) return
    this.openError = reason
    this.closedBecause = `${NEVER_OPENED} (${reason})`
  }

  get #file(): string {
    return path.join(this.#node.dataPath, 'topics', '.home')
  }

  async #serve({ term, streamIndex, record, origin }: ReadyStream): Promise<void> {
    this.#signal.throwIfAborted()
    // The stream may have been lost while it was being read, before `onLost` was set.
    if (term.state === 'ended')
      throw new Error(`replica stream ${term.name} was taken over meanwhile`)
    const before = this.#term
    this.#term = term
    const isOpen = this.closedBecause === undefined
    if (origin === 'resumed') this.#resumed = streamIndex
    try {
      this.closedBecause = undefined
      this.openError = ''
      if (isOpen && before !== undefined) term.inherit(before)
      else this.#broker.replicated.open(origin === 'renewed')
      const source = new BrokerSource(() => this.#broker.list().map(({ own }) => own))
      term.begin(streamIndex, source, {
        key: this.#records.key,
        patterns: this.#patterns,
        record,
        file: this.#file,
      })
      this.#labelRun(term)
      term.savePositionIn(path.dirname(this.#file), term.name)
    } catch (error) {
      this.closedBecause = (error as Error).message
      await this.#broker.replicated.close()
      term.close()
      throw error
    } finally {
      this.#resumed = undefined
    }
    term.onLost = () => void this.#repairs.lost('was taken over by another node')
    if (this.#records.openingMs !== undefined) {
      this.#records.openingMs = undefined
      term.writer.writeOwnerRecord()
    }
    this.#repairs.opened()
    this.#reports.clear()
    this.#context.logger.info(`replica stream ${term.name} open, term ${term.writer.term}`)
    if (term.unreplicatedBytes > 0) {
      this.#context.logger.info(`${term.unreplicatedBytes} bytes are not replicated yet`)
    }
  }

  /**
   * Writes the label of this run. On a full disk, a resumed stream can do without the label. The
   * only cost is that the next start discards less.
   */
  #labelRun({ name }: StreamTerm): void {
    try {
      this.#broker.replicated.labelRun(this.#runLabel(name))
    } catch (error) {
      if (this.#resumed === undefined || !isFull(error)) throw error
    }
  }

  // ---- Loss and damage --------------------------------------------------------------------------------------------

  /** See {@link Repairs.poll}. */
  poll(views: readonly StreamView[], last: number): void {
    if (this.closedBecause === undefined) this.#repairs.poll(views, last)
  }

  async #retryLogged(attempt: () => Promise<void>): Promise<void> {
    try {
      await this.#retry(attempt)
    } catch (error) {
      if (!this.#signal.aborted) this.#context.logger.error((error as Error).message)
    }
  }
}
