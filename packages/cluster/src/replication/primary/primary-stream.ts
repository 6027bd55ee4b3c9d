import { randomBytes, randomInt } from 'node:crypto'
import path from 'node:path'

import {
  type Broker,
  type Replicator,
  type ReplicaEvents,
  CREATING_PREFIX,
  type TopicReplica,
} from '@tsq/broker'
import { StartupError } from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'
import { isFull } from '@tsq/protocol/system-errors'

import { claimStream } from '../term/claim.ts'
import { Epochs } from './epochs.ts'
import { readStateFile, type SavedState } from '../stream/state-file.ts'
import { StreamNotPlaced, StreamRefused, type StreamView } from '../stream/replica-streams.ts'
import { BrokerSource } from '../compaction/broker-source.ts'
import { StreamIndex } from '../stream/stream-index.ts'
import { type StreamContext, StreamTerm } from '../term/stream-term.ts'
import {
  FORMAT,
  hasLostSince,
  type InheritedState,
  mergeInheritedStates,
  NO_INHERITED_STATE,
  type OwnerRecord,
  wasAdoptedBefore,
  withAdoption,
} from '../record/owner-record.ts'
import { allOwners, type LastOwner, lastOwnerOf } from '../term/owners.ts'
import { listOf, topicFilter } from '../options.ts'
import { retryForever } from '../retry.ts'
import { StreamReader, type ReadingWatcher } from '../reading/reader.ts'
import { type Coverage, discardCovered } from '../stream/coverage.ts'
import { Diverged, DivergenceCheck } from './divergence.ts'
import { followedEnds } from './followed-ends.ts'
import { checkNodeId, isOwnerRunning } from './liveness.ts'
import { type EmptyStream, prepareOfferedStream } from './offered-stream.ts'
import { planStartup, type StartupFacts } from './startup-plan.ts'
import { SPILL_BYTES, SpillFiles } from '../spill/spill-files.ts'
import { readPosition } from '../term/position-file.ts'

/** Keeps the owner record small. */
const MAX_USED_TOPICS = 100

/** A poll can race with a purge, so damage counts only after two consecutive polls. */
const DAMAGED_POLLS = 2
const NEVER_OPENED = 'there was no quorum of NATS servers since nsqd started'
const NOT_PLACED = 'this node cannot create a replica stream'
const NAME_ALPHABET = 'abcdefghijklmnopqrstuvwxyz234567'
const NAME_LENGTH = 8
/** Opening logs blocks the heartbeats. From this size, the others are asked to wait for it. */
const SLOW_OPENING_BYTES = 32 * 1024 ** 2
/** A tenth of the speed at which the ids of small messages are read. */
const OPENED_BYTES_PER_MS = 2_000
const MAX_OPENING_MS = 600_000

/** The identity that a node writes to its owner records. */
export interface Node {
  readonly nodeId: number
  readonly dataPath: string
  /** The addresses may change, because ephemeral ports are known only after listening. */
  identity(): Pick<OwnerRecord, 'node' | 'tcp' | 'http' | 'version'>
}

/** This node's own replica stream: resumes or creates it at startup, and replaces it when it is lost or damaged. */
export class PrimaryStream implements Replicator {
  closedBecause: string | undefined = NEVER_OPENED
  /** For `OwnerRecord.catalog`. */
  catalogRevision: number | undefined
  readonly isReplicated: (name: string) => boolean
  readonly #node: Node
  readonly #patterns: string
  readonly #signal: AbortSignal
  #broker!: Broker
  #context!: StreamContext
  #term: StreamTerm | undefined
  #epochs: Epochs | undefined
  /** The index of the resumed stream, while its topics are being opened. */
  #resumed: StreamIndex | undefined
  #inherited = NO_INHERITED_STATE
  /** The entry of the own stream in `OwnerRecord.reselectedAt`, if it has one. */
  #reselectedAt: InheritedState['reselectedAt']
  /** As in the owner record. */
  #replaces: string | undefined
  /** `OwnerRecord.waitMs` from the claim until the topics are open. */
  #openingMs: number | undefined
  #key = ''
  /** The key under which this data path wrote a stream that it could not resume. */
  #formerKey: string | undefined
  #followedEnd: (topic: string) => number = () => 0
  #damagedPolls = 0
  /** Whether the stream that was to be resumed had unreadable records. */
  #hasLostRecords = false
  /** What has been logged or counted since a stream was last opened. */
  readonly #reported = new Set<string>()
  /** The last reason why the topics could not be opened at the start, or why NATS has refused a later stream. Empty once they open. */
  openError = ''
  /** Whether this process has started the first stream of its data path. */
  hasNewDataPath = false

  /** @param patterns as in `--replicated-topics`. */
  constructor(node: Node, patterns: string, signal: AbortSignal) {
    this.#node = node
    this.#patterns = patterns
    this.isReplicated = topicFilter(patterns)
    this.#signal = signal
  }

  // ---- Called by the broker -------------------------------------------------------------------------------------

  replicaOf(_: TopicName, epoch: number, events: ReplicaEvents): TopicReplica {
    const end = this.#resumed === undefined ? Infinity : this.#resumed.topics.get(epoch)?.end
    return this.#term!.replicaOf(epoch, events, end ?? 0)
  }

  nextEpoch(last: number): number {
    return this.#epochs!.next(last)
  }

  keepsRunLabel(label: string): boolean {
    return label.startsWith(this.#runLabel(''))
  }

  /** The label in `.running`. It attests that every publish to the selected topics goes through this stream. */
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
   * For a topic that has just been opened: the sequence number below which its messages were certainly published by a run that
   * replicated it, and so applied the cluster's catalog.
   */
  followedEnd(topic: string): number {
    return this.#followedEnd(topic)
  }

  /** Records a graceful shutdown. The broker must be closed. @throws what the file system reports. */
  async stop(waitMs: number): Promise<void> {
    const term = this.#term
    if (term === undefined) return
    const { replicated } = this.#broker
    const used = replicated.usedTopics()
    await term.stop(waitMs, used && used.length <= MAX_USED_TOPICS ? used : undefined)
    // Otherwise the next start could take the new epochs for those of a restored backup.
    if (term.isStopRecorded) await replicated.renewMoved()
  }

  /** Whether an owner record with this key was written from this data path. */
  hasKey(key: string): boolean {
    return key === this.#key || key === this.#formerKey
  }

  /** Whether a stream was deleted because its backlog had been delivered. */
  async isSettled(streamName: string): Promise<boolean> {
    const owners = await allOwners(this.#context.replicaStreams)
    return owners.some(({ ownerRecord }) => ownerRecord.settled.includes(streamName))
  }

  /** Builds this node's owner record. */
  ownerRecord({ epochs, settled, adoptedUpTo, reselectedAt }: InheritedState): OwnerRecord {
    const { nodeId } = this.#node
    const identity = this.#node.identity()
    const process = this.#context.replicaStreams.presence.id
    return {
      key: this.#key,
      nodeId,
      ...identity,
      process,
      catalog: this.catalogRevision,
      format: FORMAT,
      epochs,
      settled,
      adoptedUpTo,
      reselectedAt,
    }
  }

  readonly #primaryOwnerRecord = (): OwnerRecord => {
    const epochs = { [this.#node.nodeId]: this.#epochs!.wanted }
    const inherited = mergeInheritedStates(this.#inherited, { epochs, settled: [] })
    const reselectedAt = { ...inherited.reselectedAt, ...this.#reselectedAt }
    return {
      ...this.ownerRecord({ ...inherited, reselectedAt }),
      replaces: this.#replaces,
      waitMs: this.#openingMs,
    }
  }

  /** Call before a claim. Otherwise a large backlog would be adopted at every attempt to open it. */
  #allowForOpening(): void {
    let bytes = 0
    for (const topic of this.#broker.replicated.closedTopics()) bytes += topic.bytes()
    const ms = Math.min(Math.ceil(bytes / OPENED_BYTES_PER_MS), MAX_OPENING_MS)
    this.#openingMs = bytes < SLOW_OPENING_BYTES ? undefined : ms
  }

  /** Saves the state of an adopted stream in this node's own, before the adopted one is deleted. @throws {StreamLost} */
  async inherit(inherited: InheritedState): Promise<void> {
    this.#inherited = mergeInheritedStates(this.#inherited, inherited)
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
  async open(broker: Broker, context: StreamContext): Promise<void> {
    this.#broker = broker
    this.#context = context
    await this.#retry(() => this.#open())
    this.#followedEnd = () => Infinity
  }

  #retry(attempt: () => Promise<void>): Promise<void> {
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
    })
  }

  /** Opening is retried every second, and each attempt finds the same things to report. */
  #isFirstReport(text: string): boolean {
    const isFirst = !this.#reported.has(text)
    this.#reported.add(text)
    return isFirst
  }

  #logOnce(level: 'warn' | 'error', ...line: Parameters<StreamContext['logger']['error']>): void {
    if (this.#isFirstReport(line[0])) this.#context.logger[level](...line)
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

  async #open(): Promise<void> {
    const { replicaStreams, files } = this.#context
    const facts = await this.#gatherFacts()
    const { saved, owner } = facts
    this.#followedEnd = followedEnds(saved, owner, this.#isContinuous(saved?.streamName ?? ''))
    const plan = planStartup(facts)
    switch (plan.action) {
      case 'refuse':
        throw new StartupError(
          `this data path is a copy of the one that ${plan.node} is running on. ` +
            'To inspect it, start without --replicate-to. ' +
            `To run it as another node, delete ${this.#file} and give it its own --node-id`,
        )
      case 'create': {
        this.hasNewDataPath = true
        if (files.readWhole(this.#file) !== undefined) {
          this.#logOnce(
            'error',
            `${this.#file} is damaged; starting a new replica stream from the local log`,
          )
        }
        // In a restored backup, the topics have the epochs of a stream that another node may deliver.
        const owners = await allOwners(replicaStreams)
        return this.#beginStream(
          owners.some(({ ownerRecord }) => this.#node.nodeId in ownerRecord.epochs),
        )
      }
      case 'leave':
        this.#logOnce(
          'error',
          `replica stream ${plan.saved.streamName} ${plan.reason} while this node was down; starting a new stream`,
          { about: 'cluster' },
        )
        return this.#leave(plan.saved)
      case 'replace': {
        const { streamName, key } = plan.saved
        this.#reportDamage(streamName, plan.reason)
        this.#countLoss(streamName)
        this.#replaces = streamName
        await this.#beginStream()
        if (plan.reason !== 'is gone') void this.#discardOnceSynced(streamName, key)
        return
      }
      case 'resume':
        return this.#reopen(plan.saved, plan.view, plan.owner)
    }
  }

  /** Asks NATS only what the plan depends on. @throws {StartupError} if a running node has this node's id. */
  async #gatherFacts(): Promise<StartupFacts> {
    const context = this.#context
    const { replicaStreams, files } = context
    const saved = readStateFile(files, this.#file)
    const view = (await replicaStreams.list()).find(
      ({ streamName }) => streamName === saved?.streamName,
    )
    if (view?.hasLeader === false)
      throw new Error(`stream TSQ_${view.streamName} has no leader yet`)
    const owner = view && (await lastOwnerOf(replicaStreams, view.streamName))
    const facts = { saved, view, owner, isOwnerRunning: false, isSettled: false }
    if (saved !== undefined && owner?.ownerRecord.key === saved.key) {
      const { streamName } = saved
      facts.isOwnerRunning = await isOwnerRunning(
        context,
        streamName,
        owner.ownerRecord,
        this.#signal,
      )
    } else {
      await checkNodeId(context, this.#node.nodeId, this.#signal)
      if (saved !== undefined && owner === undefined)
        facts.isSettled = await this.isSettled(saved.streamName)
    }
    return facts
  }

  /** Resumes a stream that was last written from this data path or a copy of it, unless the two have diverged. */
  async #reopen(saved: SavedState, view: StreamView, owner: LastOwner): Promise<void> {
    const { streamName, key } = saved
    this.#key = key
    try {
      if (owner.ownerRecord.nodeId !== this.#node.nodeId) await this.#checkNewNodeId()
      await this.#resume(saved, view, owner)
    } catch (error) {
      if (!(error instanceof Diverged)) throw error
      this.#logOnce(
        'warn',
        `cannot resume replica stream ${streamName} from this data path: ${error.message}. ` +
          'Adopting the stream and starting a new one; some messages may be delivered twice',
      )
      this.#formerKey = key
      const isIntact =
        view.isContiguous &&
        !this.#hasLostRecords &&
        view.last >= this.#lastAcknowledged(streamName, saved.coverage)
      await (isIntact ? this.#leave(saved) : this.#beginStream(true))
    }
  }

  /** @throws {Diverged} if the topics need new epochs to keep their message ids unique. */
  async #checkNewNodeId(): Promise<void> {
    const { nodeId } = this.#node
    await checkNodeId(this.#context, nodeId, this.#signal)
    const owners = await allOwners(this.#context.replicaStreams)
    if (owners.some(({ ownerRecord }) => nodeId in ownerRecord.epochs)) {
      throw new Diverged(`the new node id ${nodeId} has been used before`)
    }
  }

  /** Leaves the messages in a stream to its next owner, and starts a new stream with all others. */
  async #leave({
    streamName,
    coverage,
    patterns,
  }: {
    streamName: string
    coverage: Coverage
    patterns?: string | undefined
  }): Promise<void> {
    const { replicaStreams } = this.#context
    const owners = await allOwners(replicaStreams)
    const last = this.#lastAcknowledged(streamName, coverage)
    if (owners.some(({ ownerRecord }) => hasLostSince(ownerRecord, streamName, last))) {
      if (owners.some(({ ownerRecord }) => wasAdoptedBefore(ownerRecord, streamName, last)))
        this.#countLoss(streamName)
      this.#logOnce(
        'warn',
        `replica stream ${streamName} has lost records or topics; keeping all local messages`,
        { about: 'loss' },
      )
    } else {
      const wasSelected = topicFilter(patterns ?? this.#patterns)
      for (const topic of this.#broker.replicated.closedTopics()) {
        if (wasSelected(topic.folder.name))
          discardCovered(topic, coverage, this.#isContinuous(streamName))
      }
    }
    await this.#beginStream(true)
  }

  /** The coverage in `.home` is some seconds old. */
  #lastAcknowledged(streamName: string, { lastRecord }: Coverage): number {
    const position = readPosition(this.#context.files, path.dirname(this.#file))
    return Math.max(lastRecord, position?.stream === streamName ? position.record : 0)
  }

  /** Resumes this data path's previous stream. @throws {Diverged} */
  async #resume(saved: SavedState, view: StreamView, owner: LastOwner): Promise<void> {
    const { clock, logger } = this.#context
    const { last } = view
    this.#inherited = owner.ownerRecord
    this.#replaces = owner.ownerRecord.replaces
    const isReselected = (saved.patterns ?? this.#patterns) !== this.#patterns
    const at = isReselected ? last + 1 : owner.ownerRecord.reselectedAt?.[saved.streamName]
    this.#reselectedAt = at === undefined ? undefined : { [saved.streamName]: at }
    this.#epochs = new Epochs(this.#broker.replicated.lastEpoch, 0, () => this.#writeOwnerRecord())
    this.#allowForOpening()
    const ownerRecord = this.#primaryOwnerRecord()
    const request = { streamName: saved.streamName, last, term: owner.term + 1 }
    const claim = await claimStream(this.#context, request, ownerRecord, this.#signal)
    // The previous process may have had a record in flight.
    if (claim === undefined)
      throw new Error(`replica stream ${saved.streamName} received another record before the claim`)
    this.#epochs.reserved()
    const term = new StreamTerm(this.#context, claim, this.#primaryOwnerRecord)
    try {
      // Read a second index, because the divergence check needs the saved one unchanged.
      const { streamIndex } = readStateFile(this.#context.files, this.#file)!
      const check = new DivergenceCheck(saved, this.#isContinuous(saved.streamName))
      const watcher: ReadingWatcher = {
        read: (record) => {
          check.checkRecord(record)
          streamIndex.add(record.number, record.bytes)
        },
        clear: () => {
          throw new Diverged('it was compacted after these files were written')
        },
        end: (tail) => check.checkTopics(tail, this.#broker.replicated.closedTopics()),
      }
      // On a full disk the records are compared in memory. Usually the logs have all of them.
      const prefix = path.join(this.#node.dataPath, 'topics', CREATING_PREFIX)
      const files = new SpillFiles(this.#context.files, { clock, limitBytes: SPILL_BYTES, prefix })
      const reader = new StreamReader(
        saved.streamName,
        { ...this.#context, files },
        watcher,
        this.#signal,
      )
      const first = saved.record + 1
      const problems = await reader
        .complete(this.#node.dataPath, first, claim.number)
        .finally(() => (this.#hasLostRecords = reader.reportLost(this.#context.metrics)))
      for (const text of problems) logger.warn(text)
      if (this.#hasLostRecords) {
        this.#reportDamage(saved.streamName, 'has lost records')
        await this.#beginStream()
        // Until the new stream has everything, the old one must remain adoptable.
        void this.#term!.synced().then((isSynced) => (isSynced ? term.retire() : term.close()))
        return
      }
      streamIndex.add(claim.number, claim.record)
      this.#resumed = streamIndex
      await this.#serve(term, streamIndex, saved.record, false)
    } catch (error) {
      term.close()
      throw error
    } finally {
      this.#resumed = undefined
    }
  }

  /** @param renews whether the topics get new epochs, because their old logs are continued elsewhere. */
  async #beginStream(renews = false): Promise<void> {
    const { replicaStreams } = this.#context
    const { nodeId } = this.#node
    const inheritedStates = (await allOwners(replicaStreams)).map(({ ownerRecord }) => ownerRecord)
    this.#inherited = mergeInheritedStates(this.#inherited, ...inheritedStates)
    const used = Math.max(this.#broker.replicated.lastEpoch, this.#inherited.epochs[nodeId] ?? 0)
    this.#epochs = new Epochs(used, this.#broker.replicated.closedCount, () =>
      this.#writeOwnerRecord(),
    )
    this.#key = randomBytes(8).toString('hex')
    this.#allowForOpening()
    const { offer, ...request } = await this.#emptyStream()
    const name = request.streamName
    const reselectedAt = offer?.reselectedAt?.[name]
    if (reselectedAt !== undefined) this.#reselectedAt = { [name]: reselectedAt }
    // Until `.home` is replaced, a restart must still learn how much of the stream its adopter received.
    const adoptedUpTo = offer?.adoptedUpTo?.[name]
    const own = this.#primaryOwnerRecord()
    const ownerRecord = adoptedUpTo === undefined ? own : withAdoption(own, name, adoptedUpTo)
    const claim = await claimStream(this.#context, request, ownerRecord, this.#signal)
    if (claim === undefined) throw new Error(`replica stream ${name} was claimed by another node`)
    this.#epochs.reserved()
    const term = new StreamTerm(this.#context, claim, this.#primaryOwnerRecord)
    const streamIndex = new StreamIndex()
    streamIndex.add(claim.number, claim.record)
    try {
      await this.#serve(term, streamIndex, claim.number, renews)
    } catch (error) {
      // Otherwise each attempt would leave a stream behind. If the deletion fails too, another node adopts the empty stream.
      // One that was taken back cannot be replaced, so it is left to be adopted and offered again.
      if (offer === undefined) await replicaStreams.delete(name).catch(() => undefined)
      throw error
    }
    // The next adopter must not inherit the claim's `adoptedUpTo`.
    if (offer !== undefined) term.writer.writeOwnerRecord()
  }

  /** @throws {StreamRefused} if NATS creates none, and no adopter offers one. */
  async #emptyStream(): Promise<EmptyStream> {
    const { replicaStreams, logger } = this.#context
    const { nodeId } = this.#node
    const streamName = `${nodeId}_${randomName()}`
    try {
      await replicaStreams.create(streamName, nodeId, this.#key)
      return { streamName, last: 0, term: 1 }
    } catch (error) {
      if (!(error instanceof StreamRefused)) throw error
      const offered = await prepareOfferedStream(replicaStreams, nodeId, this.#inherited.settled)
      if (offered === undefined) throw error
      logger.info(`NATS creates no stream: taking back replica stream ${offered.streamName}`)
      return offered
    }
  }

  /** Opens the topics on the stream, or moves them to it if they are open. */
  async #serve(
    term: StreamTerm,
    streamIndex: StreamIndex,
    record: number,
    renews: boolean,
  ): Promise<void> {
    this.#signal.throwIfAborted()
    // The stream may have been lost while it was being read, before `onLost` was set.
    if (term.state === 'ended')
      throw new Error(`replica stream ${term.name} was taken over meanwhile`)
    const before = this.#term
    this.#term = term
    const isOpen = this.closedBecause === undefined
    try {
      this.closedBecause = undefined
      this.openError = ''
      if (isOpen && before !== undefined) term.inherit(before)
      else this.#broker.replicated.open(renews)
      const source = new BrokerSource(() => this.#broker.list().map(({ own }) => own))
      term.begin(streamIndex, source, {
        key: this.#key,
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
    }
    term.onLost = () => void this.#lost('was taken over by another node')
    if (this.#openingMs !== undefined) {
      this.#openingMs = undefined
      term.writer.writeOwnerRecord()
    }
    this.#damagedPolls = 0
    this.#reported.clear()
    this.#context.logger.info(`replica stream ${term.name} open, term ${term.writer.term}`)
    if (term.unreplicatedBytes > 0) {
      this.#context.logger.info(`${term.unreplicatedBytes} bytes are not replicated yet`)
    }
  }

  /** A resumed stream can do without the label on a full disk: the next start then only discards less. */
  #labelRun({ name }: StreamTerm): void {
    try {
      this.#broker.replicated.labelRun(this.#runLabel(name))
    } catch (error) {
      if (this.#resumed === undefined || !isFull(error)) throw error
    }
  }

  // ---- Loss and damage --------------------------------------------------------------------------------------------

  /**
   * Starts a new stream after another node adopted this one while this node was paused or cut off. The adopter delivers the
   * backlog.
   *
   * @param what completes the log line.
   */
  async #lost(what: string): Promise<void> {
    this.#context.logger.error(
      `replica stream ${this.#term!.name} ${what}; starting a new stream`,
      { about: 'cluster' },
    )
    this.closedBecause = 'this node is starting a new replica stream'
    const lost = { streamName: this.#term!.name, coverage: this.#term!.coverage() }
    await this.#retryLogged(async () => {
      await this.#broker.replicated.close()
      await this.#leave(lost)
    })
  }

  /**
   * Checks a poll's result for whether this node's stream was deleted or has lost records.
   *
   * @param last the last acknowledged record when the poll began.
   */
  poll(views: readonly StreamView[], last: number): void {
    const term = this.#term
    if (term === undefined || this.closedBecause !== undefined) return
    // An ended term is being replaced already.
    if (term.state === 'ended') return
    if (term.isStuckFull) {
      term.close()
      void this.#recreate(term.name)
      return
    }
    const view = views.find(({ streamName }) => streamName === term.name)
    this.#damagedPolls = term.isDamaged(view, last) ? this.#damagedPolls + 1 : 0
    if (this.#damagedPolls < DAMAGED_POLLS) return
    term.close()
    void this.#replace(term.name, view === undefined)
  }

  async #recreate(streamName: string): Promise<void> {
    const { replicaStreams, logger } = this.#context
    logger.warn(
      `NATS is full: replacing replica stream ${streamName}, which has no pending messages`,
    )
    this.#replaces = streamName
    await this.#retryLogged(() => replicaStreams.delete(streamName))
    await this.#retryLogged(() => this.#beginStream())
  }

  async #replace(streamName: string, isGone: boolean): Promise<void> {
    let isSettled = false
    await this.#retryLogged(async () => {
      isSettled = isGone && (await this.isSettled(streamName))
    })
    if (this.#signal.aborted) return
    if (isSettled) {
      await this.#lost('was delivered by another node')
      return
    }
    this.#reportDamage(streamName, isGone ? 'is gone' : 'has lost records')
    this.#countLoss(streamName)
    this.#replaces = streamName
    const key = this.#key
    await this.#retryLogged(() => this.#beginStream())
    if (!isGone) await this.#discardOnceSynced(streamName, key)
  }

  async #discardOnceSynced(streamName: string, key: string): Promise<void> {
    if ((await this.#term?.synced()) === true)
      await this.#retryLogged(() => this.#discard(streamName, key))
  }

  /** Deletes a replaced stream. Otherwise another node would adopt it and deliver its messages again. */
  async #discard(streamName: string, key: string): Promise<void> {
    const { replicaStreams } = this.#context
    const owner = await lastOwnerOf(replicaStreams, streamName)
    if (owner === undefined || owner.ownerRecord.key === key)
      await replicaStreams.delete(streamName)
  }

  #reportDamage(streamName: string, what: 'is gone' | 'has lost records'): void {
    const text = `replica stream ${streamName} ${what}; starting a new stream from the local log`
    this.#logOnce('error', text, { about: 'loss' })
  }

  #countLoss(streamName: string): void {
    const what = `NATS has lost all or part of replica stream ${streamName}`
    if (this.#isFirstReport(what)) this.#context.metrics.addLoss({ what, isRecovered: true })
  }

  async #retryLogged(attempt: () => Promise<void>): Promise<void> {
    try {
      await this.#retry(attempt)
    } catch (error) {
      if (!this.#signal.aborted) this.#context.logger.error((error as Error).message)
    }
  }
}

function randomName(): string {
  let name = ''
  while (name.length < NAME_LENGTH) name += NAME_ALPHABET[randomInt(NAME_ALPHABET.length)]
  return name
}
