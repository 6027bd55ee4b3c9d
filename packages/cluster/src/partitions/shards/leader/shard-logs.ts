import assert from 'node:assert/strict'

import { type Leadership, ShardTopics, type TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import type { ReadTopics } from '../../../replication/reading/read-topics.ts'
import type { StreamIndex } from '../../../replication/stream/stream-index.ts'
import type { Claim } from '../../../replication/term/claim.ts'
import type { StreamTerm } from '../../../replication/term/stream-term.ts'
import { NotDelivered } from '../../../replication/transport.ts'
import type { ShardContext } from '../context.ts'
import type { LocalCopy } from '../local-copy.ts'
import type { Waiter } from '../opening/opening-queue.ts'
import { ShardOpening } from '../opening/shard-opening.ts'
import { renewedPrefixes } from '../stream-instances.ts'
import { MAX_UNREADABLE_POLLS } from '../times.ts'
import type { Mandate } from './mandate.ts'

interface Leader extends Leadership {
  /** Applies the catalog to a log that has been opened. */
  update(name: TopicName): void
  onChange(): void
}

/**
 * The logs of a shard during one term. This class restores the logs from the stream, and knows
 * which logs are served.
 */
export class ShardLogs {
  readonly #context: ShardContext
  readonly #localCopy: LocalCopy
  readonly #term: StreamTerm
  readonly #mandate: Mandate
  readonly #leader: Leader
  #topics: ShardTopics | undefined
  /** Set from when the stream has been read until all logs are open. */
  #opening: ShardOpening | undefined
  /** Whether the logs that are already open are served while the others are being opened. */
  #servesEarly = false
  #isHandingOver = false
  #unreadablePolls = 0

  constructor(
    context: ShardContext,
    localCopy: LocalCopy,
    term: StreamTerm,
    mandate: Mandate,
    leader: Leader,
  ) {
    this.#context = context
    this.#localCopy = localCopy
    this.#term = term
    this.#mandate = mandate
    this.#leader = leader
  }

  /** Undefined until the stream has been read. */
  get topics(): ShardTopics | undefined {
    return this.#topics
  }

  /** Whether each log was served as soon as it was open. */
  get servesEarly(): boolean {
    return this.#servesEarly
  }

  /** Whether the open logs are served, and there are more to open. */
  get isOpening(): boolean {
    return this.#term.state === 'restoring' && this.#servesEarly
  }

  /** Whether all logs are open. */
  get isOpen(): boolean {
    return this.#term.state === 'serving' || this.#term.state === 'finishing'
  }

  /** Whether the logs that are open take publishes. */
  get takesPublishes(): boolean {
    return this.isOpen || this.isOpening
  }

  /**
   * Whether a topic is open, together with its dead letters and finished records, and no write of
   * this term has failed to reach the stream.
   */
  serves(topic: string): boolean {
    return this.#hasOpened(topic) && !this.#mandate.isRevoked
  }

  /**
   * @throws {NotDelivered} unless the topic is served. The node that sent the request then tries
   * again.
   */
  checkServes(topic: TopicName): void {
    if (this.serves(topic)) return
    this.prioritize(topic, 'request')
    throw new NotDelivered(
      this.isOpening ? `its leader has yet to open topic ${topic}` : 'its leader is changing',
    )
  }

  #hasOpened(topic: string): boolean {
    return this.isOpen || (this.isOpening && this.#opening!.isOpen(topic))
  }

  /** A topic's log; undefined unless the log is open and not frozen. */
  find(topic: string): TopicPart | undefined {
    const part = this.#hasOpened(topic) ? this.#topics?.find(topic) : undefined
    return part?.conversion === undefined ? part : undefined
  }

  get served(): readonly TopicPart[] {
    return this.#topics?.parts.filter(({ name }) => this.#hasOpened(name)) ?? []
  }

  /** Moves a topic ahead of the topics that nobody is waiting for, in the order of opening. */
  prioritize(topic: string, waiter: Waiter): void {
    this.#opening?.prioritize(topic, waiter)
  }

  /** Starts or ends a handover in every log, including the logs that are opened later. */
  setHandingOver(isHandingOver: boolean): void {
    this.#isHandingOver = isHandingOver
    for (const part of this.served) part.gate.setHandingOver(isHandingOver)
  }

  /**
   * Stops serving. Each log sends a last checkpoint to the stream, unless the stream already
   * belongs to another node.
   */
  close(): void {
    this.#opening?.stop()
    this.#localCopy.close()
    void this.#topics?.close()
  }

  /** Whether every log refuses changes. */
  get isClosed(): boolean {
    return this.#topics?.parts.every(({ saver }) => saver.isClosed) ?? true
  }

  // ---- Restoring ------------------------------------------------------------------------------------------------

  /**
   * Rebuilds the logs from the stream and begins the term, unless the term ends first.
   *
   * @param onBegun called in the tick in which the term enters `serving`.
   */
  async restore(claim: Claim, onBegun: () => void): Promise<void> {
    const isRestoring = (): boolean => this.#term.state === 'restoring'
    const { streamIndex, read } = await this.#localCopy.readTopics(claim)
    if (!isRestoring()) return
    const opening = this.#beginOpening(streamIndex, read)
    await opening.run()
    if (!isRestoring()) return
    this.#localCopy.removeScratch()
    this.#term.begin(streamIndex, opening.source)
    this.#opening = undefined
    onBegun()
  }

  #beginOpening(streamIndex: StreamIndex, read: ReadTopics): ShardOpening {
    const { folder, stream, preparedIds } = this.#localCopy
    assert(this.#topics === undefined, `shard ${this.#localCopy.shard} has been restored already`)
    this.#term.savePositionIn(folder, stream)
    const topics = this.#mount(streamIndex, read.epochs)
    const onOpened = (parts: readonly TopicPart[]): void => this.#opened(parts)
    const opening = new ShardOpening(this.#context, { read, topics, preparedIds, onOpened })
    this.#topics = topics
    this.#opening = opening
    this.#term.beginOpening(streamIndex, opening)
    if (opening.leftCount > 1) void this.#serveEarly()
    return opening
  }

  /** @param stored the epoch of each log. */
  #mount(streamIndex: StreamIndex, stored: ReadonlyMap<TopicName, number>): ShardTopics {
    const { broker, catalog, files } = this.#context
    return new ShardTopics(broker, {
      label: `SHARD(${this.#localCopy.shard})`,
      dataPath: this.#localCopy.folder,
      files,
      stored: stored.keys(),
      leadership: this.#leader,
      catalogVersionOf: (name) => catalog.get(name)?.version ?? 0,
      isPartitioned: (name) => catalog.get(name)?.layout !== undefined,
      renewedPrefixOf: renewedPrefixes(
        this.#localCopy.shard,
        this.#context.instanceOf(this.#localCopy.shard),
      ),
      replicator: this.#term.replicator(
        (last) => Math.max(last, ...stored.values(), ...streamIndex.topics.keys()) + 1,
      ),
    })
  }

  async #serveEarly(): Promise<void> {
    this.#servesEarly = true
    // Wait for the term's first record, which gives this leader its mandate.
    await this.#term.writer.settled().catch(() => undefined)
    if (this.isOpening) this.#leader.onChange()
  }

  #opened(parts: readonly TopicPart[]): void {
    if (this.#term.state !== 'restoring') return
    for (const { name } of parts) this.#leader.update(name)
    const kept = parts.filter(({ isExiting }) => !isExiting)
    for (const { gate } of kept) {
      gate.setHandingOver(this.#isHandingOver)
      gate.endOpening()
    }
    if (this.isOpening) this.#context.onOpened(this.#localCopy.shard, kept)
  }

  /**
   * Gives up a restore that cannot read from NATS. Otherwise this node's heartbeats would keep
   * every other node from claiming the shard. Runs once a second.
   */
  checkRestore(): void {
    if (this.#term.state !== 'restoring' || this.#opening !== undefined) return
    const { pageFailure } = this.#localCopy
    if (pageFailure === undefined) this.#unreadablePolls = 0
    else if (this.#mandate.isHeld && ++this.#unreadablePolls >= MAX_UNREADABLE_POLLS) {
      this.#localCopy.giveUp(`this node cannot read from NATS: ${pageFailure}`)
    }
  }
}
