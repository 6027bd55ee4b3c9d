import path from 'node:path'
import type { Duplex } from 'node:stream'

import {
  type Broker,
  type Clock,
  discardOldestRecords,
  type LogFiles,
  type Logger,
  PrefixedLogger,
  type Replicator,
  Switchover,
} from '@tsq/broker'
import type { Diagnosis } from '@tsq/admin/stats'
import { withTimeout } from '@tsq/daemon'

import type { Diagnoser, Tested } from './diagnosis/diagnoser.ts'
import type { Holdings } from './partitions/calls/coverage.ts'
import { holdingsOf } from './partitions/coordinator/holdings.ts'
import type { RouteAnswer, RouteCall } from './partitions/calls/route-calls.ts'
import { Coordinator } from './partitions/coordinator/coordinator.ts'
import type { Network } from './partitions/direct/network.ts'
import { JoinCheck } from './partitions/peers/minimum.ts'
import { SLOW } from './partitions/peers/pace.ts'
import { type AskNode, CUT_OFF, NO_REACH, type Reach } from './partitions/reach.ts'
import { reachText } from './partitions/reach-probe.ts'
import type { Cluster } from './replication/cluster.ts'
import type { ClusterTransport, LocalDisks } from './replication/transport.ts'
import type { AdoptedStream } from './replication/adoption/adopted-stream.ts'
import { Adoptions } from './replication/adoption/adoptions.ts'
import { ReplicationMetrics } from './replication/metrics.ts'
import type { Node } from './replication/primary/own-records.ts'
import { PrimaryStream } from './replication/primary/primary-stream.ts'
import { MAX_STOP_MS, type StreamContext } from './replication/term/stream-term.ts'
import { LIMITS, type Limits } from './replication/compaction/due.ts'
import type { ReplicationOptions } from './replication/options.ts'
import { retryForever } from './replication/retry.ts'
import type { ClusterView, StreamState, ReplicationView } from './replication/stats.ts'
import { SavedTime } from './time/saved-time.ts'
import { TimeKeeper } from './time/time-keeper.ts'

export interface ReplicationContext {
  readonly node: Node
  readonly files: LogFiles
  readonly disks?: LocalDisks
  readonly logger: Logger
  /** Undefined without direct forwarding. */
  readonly network?: Network | undefined
  /** Without it, this node never counts as cut off. */
  readonly askNode?: AskNode
  /** It uses real sockets and timers, so a simulated node has none. */
  readonly diagnoser?: Diagnoser
  /** Tests set smaller ones. */
  readonly limits?: Limits
  /** Resolves once connected. @throws {StartupError} if the server is unsuitable for replica streams. */
  connect(signal: AbortSignal, onFailure: (reason: string) => void): Promise<Cluster>
  /** Undefined if the system does not report it. */
  freeBytes(): number | undefined
}

type Settings = ReplicationOptions & { readonly syncTimeoutMs: number }

/** Replicates this node's topics to a JetStream cluster, and adopts the backlog of dead nodes. */
export class Replication implements ReplicationView {
  readonly #settings: Settings
  readonly #context: ReplicationContext
  readonly #stopping = new AbortController()
  readonly #own: PrimaryStream
  readonly totals = new ReplicationMetrics(() => this.#broker?.clock.now() ?? 0)
  /** Undefined until the replicated topics have been opened. */
  coordinator: Coordinator | undefined
  /** Runs an HTTP route for another node. Undefined until this one serves its routes. */
  answerRoute: ((call: RouteCall) => Promise<RouteAnswer>) | undefined
  /** Runs the job calls of another node. Set by nsqd, which defines their form. */
  answerJobs: ((request: object) => Promise<object>) | undefined
  /** Likewise, for the watches of jobs. */
  answerWatches: ((request: object) => Promise<object>) | undefined
  #cluster: Cluster | undefined
  #broker: Broker | undefined
  #adoptions: Adoptions | undefined
  #time: TimeKeeper | undefined
  #running: Promise<void> | undefined
  readonly #onOpen: ((coordinator: Coordinator) => void)[] = []
  /** Defined until {@link start} settles. */
  #hold: Switchover | undefined
  #firstAttempt: Promise<void> | undefined
  #hasWaitedToStop = false
  #endFirstAttempt: (() => void) | undefined

  constructor(settings: Settings, context: ReplicationContext) {
    this.#settings = settings
    this.#context = context
    this.#own = new PrimaryStream(context.node, settings.replicatedTopics, this.#stopping.signal)
  }

  /** For the broker. */
  get replicator(): Replicator {
    return this.#own
  }

  /** Makes the broker's clock, which shows the cluster's time. Call it once, before {@link start}. */
  clockFrom(system: Clock): Clock {
    const { files, node } = this.#context
    const saved = new SavedTime(files, node.dataPath, this.#logger)
    this.#time = new TimeKeeper(system, saved, this.#logger, this.#stopping.signal)
    return this.#time.clock
  }

  /**
   * Opens the replicated topics. Without a quorum, this resolves after `--quorum-timeout` and they open once there is one.
   * Local topics can be served meanwhile, and requests for the others wait: see {@link holdOf}.
   *
   * @param stopping ends the wait early.
   * @throws {StartupError} with a sentence for the operator.
   */
  start(broker: Broker, stopping?: AbortSignal): Promise<void> {
    this.#broker = broker
    this.#firstAttempt = new Promise((resolve) => (this.#endFirstAttempt = resolve))
    const started = this.#awaitOpening(broker, stopping)
    const end = (): void => {
      this.#hold = undefined
      this.#endFirstAttempt!()
      this.#firstAttempt = undefined
    }
    this.#hold = new Switchover('the replicated topics are being opened', started.then(end, end))
    return started
  }

  /**
   * What a request must wait for while this node starts; undefined if nothing. Without that wait, a
   * replicated topic would seem not to exist.
   *
   * @param topic undefined for a request that needs NATS, whatever the topic.
   */
  holdOf(topic: string | undefined): Switchover | undefined {
    if (this.#hold === undefined) return undefined
    return topic === undefined || this.isReplicated(topic) ? this.#hold : undefined
  }

  /** While this node starts: resolves once the replicated topics are open, or NATS has failed a request. */
  get firstAttempt(): Promise<void> | undefined {
    return this.#firstAttempt
  }

  async #awaitOpening(broker: Broker, stopping: AbortSignal | undefined): Promise<void> {
    const { quorumTimeoutMs } = this.#settings
    const opened = this.#open(broker)
    let cancel: (() => void) | undefined
    const late = new Promise<'late'>((resolve) => {
      cancel = broker.clock.after(quorumTimeoutMs, () => resolve('late'))
      if (stopping?.aborted) resolve('late')
      stopping?.addEventListener('abort', () => resolve('late'))
    })
    const first = await Promise.race([opened, late]).finally(() => cancel?.())
    if (first !== 'late') return
    if (!stopping?.aborted)
      this.#logger.error(`replicated topics are still closed: ${this.#own.closedBecause}`, {
        about: 'cluster',
      })
    opened.catch((error: unknown) => {
      if (!this.#stopping.signal.aborted) this.#logger.error((error as Error).message)
    })
  }

  async #open(broker: Broker): Promise<void> {
    const { signal } = this.#stopping
    const onFailure = (reason: string): void => {
      this.#own.failedToOpen(reason)
      this.#endFirstAttempt!()
    }
    const cluster = await this.#context.connect(signal, onFailure)
    this.#cluster = cluster
    cluster.enableReserve?.(broker.clock, this.#context.node.nodeId, this.#disksWith(broker), () =>
      discardOldestRecords(broker.compactor.topics, 'NATS storage is full'),
    )
    cluster.health?.start(broker.clock)
    const { quorumTimeoutMs, syncTimeoutMs, adoptAfterMs } = this.#settings
    const context: StreamContext = {
      replicaStreams: cluster.replicaStreams,
      clock: broker.clock,
      turn: broker.turn,
      files: this.#context.files,
      recordBytes: cluster.maxRecordBytes,
      limits: this.#context.limits ?? LIMITS,
      quorumTimeoutMs,
      syncTimeoutMs,
      hasWaitedToStop: () => this.#hasWaitedToStop,
      metrics: this.totals,
      logger: this.#logger,
    }
    const { transport } = cluster
    const { dataPath } = this.#context.node
    const { network } = this.#context
    const coordinator =
      transport &&
      new Coordinator({
        broker,
        transport,
        network,
        askNode: this.#context.askNode,
        streams: context,
        own: this.#own,
        dataPath,
        isStandby: this.#settings.replicateStandby === true,
        adoptAfterMs,
        freeDiskBytes: () => this.#context.freeBytes(),
        written: () => this.written([...(this.#adoptions?.adopted.values() ?? [])]),
        servedStreams: () => this.holdingsOf(undefined).streams,
        answerJobs: (request) => (signal.aborted ? undefined : this.answerJobs?.(request)),
        answerWatches: (request) => (signal.aborted ? undefined : this.answerWatches?.(request)),
        answerRoute: (call) => (signal.aborted ? undefined : this.answerRoute?.(call)),
      })
    if (transport !== undefined)
      this.#time?.listen(transport.bus, Math.floor(broker.random() * 2 ** 52).toString(16))
    if (transport !== undefined) await this.#checkPeers(context, transport)
    await coordinator?.readCatalog(signal, () => this.#endFirstAttempt!())
    // NATS has a quorum now, so after an outage the nodes on its machines can answer.
    await this.#time?.start()
    // The polls try again.
    await coordinator?.shards.removeFormerFolders().catch(() => undefined)
    await this.#own.open(broker, context, () => this.#endFirstAttempt!())
    signal.throwIfAborted()
    coordinator?.start()
    this.coordinator = coordinator
    const folder = path.join(dataPath, 'adopted')
    const options = {
      folder,
      adoptAfterMs,
      freeBytes: () => this.#context.freeBytes(),
      onNoRoom: (bytes: number) => coordinator?.shards.dropStandbys(bytes),
    }
    this.#adoptions = new Adoptions(this.#own, broker, context, options, signal)
    this.#running = this.#adoptions.run()
    if (coordinator !== undefined) for (const run of this.#onOpen.splice(0)) run(coordinator)
  }

  /** Must pass before this node writes anything to NATS. @throws {StartupError} or the abort reason. */
  #checkPeers(context: StreamContext, transport: ClusterTransport): Promise<void> {
    const { signal } = this.#stopping
    const check = new JoinCheck(context, transport)
    return retryForever(
      context.clock,
      signal,
      () => check.run(signal),
      ({ message }) => {
        context.logger.warn(`cannot list the other nodes yet - ${message}`, { about: 'cluster' })
        this.#endFirstAttempt!()
      },
    )
  }

  /** The broker's own logs must leave space to NATS too. */
  #disksWith(broker: Broker): LocalDisks | undefined {
    const { disks } = this.#context
    if (disks === undefined) return undefined
    return {
      volumeOf: (folder) => disks.volumeOf(folder),
      leaveFree: (bytes) => {
        disks.leaveFree(bytes)
        broker.reserve.leaveFree(bytes)
      },
    }
  }

  /** Calls back once the replicated topics have been opened, or at once. */
  whenOpen(run: (coordinator: Coordinator) => void): void {
    if (this.coordinator === undefined) this.#onOpen.push(run)
    else run(this.coordinator)
  }

  get #logger(): Logger {
    return new PrefixedLogger(this.#context.logger, 'REPLICATION: ')
  }

  /** Call when this node's addresses become known or change. */
  announce(): void {
    this.#own.term?.writer.writeOwnerRecord()
    this.coordinator?.peers.announce()
  }

  /**
   * Resolves once everything done so far is replicated.
   *
   * @param adopted other streams that must have it.
   * @returns false after `--quorum-timeout`. The writes may still succeed.
   */
  async written(adopted: readonly Pick<AdoptedStream, 'written'>[] = []): Promise<boolean> {
    const own = this.#own.term?.writer
    if (own === undefined || this.#broker === undefined) return true
    const isWritten = Promise.all([own, ...adopted].map((stream) => stream.written())).then(
      () => true,
      () => false,
    )
    return withTimeout(this.#broker.clock, this.#settings.quorumTimeoutMs, isWritten, () => false)
  }

  /** What this node serves of a topic now, or of all topics. */
  holdingsOf(topic: string | undefined): Holdings {
    const own = { streamName: this.streamName ?? '', address: this.#context.node.identity().http }
    const { coordinator, adopted } = this
    const isOpen = this.#own.closedBecause === undefined
    return holdingsOf(topic, {
      coordinator,
      own,
      isOpen,
      adopted,
      others: this.#adoptions?.owners.possible,
    })
  }

  /** Takes over a connection from another node. Returns false if it accepts none now. */
  acceptNode(connection: Duplex): boolean {
    return this.#context.network?.accept?.(connection) === true
  }

  /**
   * Call while clients are still served. Without a quorum, the last write of {@link stop} would wait
   * for one after the ports have closed, and so keep the local topics down. This waits in its place.
   */
  async awaitQuorumToStop(): Promise<void> {
    const term = this.#own.term
    const broker = this.#broker!
    if (term?.state !== 'serving' || broker.list().every((one) => one.isReplicated)) return
    term.writer.writeOwnerRecord()
    this.#hasWaitedToStop = true
    const settle = (): void => void (this.#hasWaitedToStop = false)
    const waitMs = Math.min(this.#settings.quorumTimeoutMs, MAX_STOP_MS)
    await withTimeout(
      broker.clock,
      waitMs,
      term.writer.settled().then(settle, settle),
      () => undefined,
    )
  }

  /**
   * Stops adopting, and closes the direct connections from other nodes. This node's own stay open for
   * the publishes that it has forwarded. The topics are served until the broker is closed.
   */
  beginStop(): void {
    this.#stopping.abort(new Error('nsqd is shutting down'))
    this.#context.network?.stopListening()
  }

  /**
   * Records a graceful shutdown in all owned streams. The broker must be closed.
   *
   * @param isDrained whether the backlog is empty, so that other nodes need not wait before adopting.
   */
  async stop(isDrained: boolean): Promise<void> {
    this.beginStop()
    this.#context.network?.close()
    await this.#running
    // Other nodes read a wait of 0 as "drained", so any other stop waits for at least 1 ms.
    const waitMs = isDrained ? 0 : Math.max(this.#settings.adoptStoppedAfterMs, 1)
    await Promise.all([this.#own.stop(waitMs), this.#adoptions?.stop(waitMs)])
    await this.#cluster?.close()
  }

  // ---- Stats ----------------------------------------------------------------------------------------------------

  get streamName(): string | undefined {
    return this.#own.term?.name
  }

  get #fullBecause(): string | undefined {
    return this.#cluster?.replicaStreams.fullBecause?.(this.streamName ?? '')
  }

  get state(): StreamState {
    const term = this.#own.term
    if (this.#fullBecause !== undefined) return 'full'
    if (term === undefined || this.#own.openError !== '') return 'connecting'
    if (term.writer.isWaitingLong) return 'no quorum'
    return term.unreplicatedBytes > 0 ? 'stating' : 'open'
  }

  /** Whether publishes to replicated topics are refused now. */
  get isRefusing(): boolean {
    return (this.#own.closedBecause ?? this.#own.term?.writer.refusal) !== undefined
  }

  /** Why consumers should use another node. */
  get whyNotDelivering(): string | undefined {
    if (this.coordinator === undefined || this.#own.closedBecause !== undefined)
      return 'replicated topics are closed'
    if (this.coordinator.reachWatch.isCutOff) return CUT_OFF
    return this.coordinator.pace?.isSlow === true ? SLOW : undefined
  }

  /** Why `/delivering` fails. A node that keeps failing still serves the consumers that come. */
  get whyAvoided(): string | undefined {
    const keepsFailing = this.coordinator?.isFlapping === true
    return this.whyNotDelivering ?? (keepsFailing ? 'it keeps failing' : undefined)
  }

  /** What this node tells the others that ask. */
  get reach(): Reach {
    return this.whyAvoided === undefined ? this.coordinator!.reach : NO_REACH
  }

  /** The body of `/delivering` while it passes. */
  get reachText(): string {
    return reachText(this.reach)
  }

  get replicas(): ReplicationView['replicas'] {
    return this.streamName === undefined
      ? undefined
      : this.#cluster?.replicaStreams.replicasOf?.(this.streamName)
  }

  get error(): string {
    if (this.state === 'connecting') return this.#own.openError
    if (this.state === 'no quorum') return this.#cluster?.error ?? ''
    return this.#fullBecause ?? this.#cluster?.replicaStreams.checks?.refusal ?? ''
  }

  get term(): number {
    return this.#own.term?.writer.term ?? 0
  }

  get isSynced(): boolean | undefined {
    return this.#cluster?.isSynced
  }

  get nats(): ReplicationView['nats'] {
    return this.#cluster?.health?.snapshot
  }

  /** Tests this node's links and disks. */
  async diagnose(): Promise<Diagnosis | undefined> {
    return this.#context.diagnoser?.run(this.#tested)
  }

  get diagnosis(): Diagnosis | undefined {
    const { diagnoser } = this.#context
    const { coordinator } = this
    if (diagnoser === undefined || coordinator === undefined) return undefined
    const isDegraded = (this.replicas?.unavailable.length ?? 0) > 0 || this.state === 'no quorum'
    const isOneSlow = (coordinator.pace?.slowNodes.length ?? 0) > 0
    if (!isDegraded && !isOneSlow && !coordinator.reachWatch.isCutOff) return undefined
    return diagnoser.recent(this.#tested, (error) => coordinator.onDefect(error))
  }

  get #tested(): Tested {
    const term = this.#own.term
    const owners = this.#adoptions?.owners.all ?? []
    const heard = this.coordinator?.reachWatch.nodes
    const addresses = [...owners, ...(this.coordinator?.peers.others ?? [])].map(
      ({ address }) => address,
    )
    const own = this.#context.node.identity().http
    const slow = this.coordinator?.pace?.slowNodes
    return {
      access: this.#cluster?.access,
      probations: this.coordinator?.peers.self.probations,
      slowNodes: [...(heard?.values() ?? [])].flatMap(({ id, address }) =>
        slow?.includes(id) === true ? address : [],
      ),
      stream: term && {
        name: term.name,
        write: () => {
          // The last owner record of a term must stay the last, and one waiting record is enough.
          if (term.state === 'serving' && !term.writer.isWaitingLong) term.writer.writeOwnerRecord()
          return term.writer.written()
        },
      },
      nodes: [...new Set(addresses)]
        .filter((one) => one !== own)
        .map((address) => heard?.get(address) ?? { address }),
    }
  }

  get streamBytes(): number {
    return this.#own.term?.bytes ?? 0
  }

  get waitingBytes(): number {
    return this.#own.term?.writer.waitingBytes ?? 0
  }

  get unreplicatedBytes(): number {
    return this.#own.term?.unreplicatedBytes ?? 0
  }

  get sinceOkMs(): number | undefined {
    const writer = this.#own.term?.writer
    return writer && this.#broker!.clock.now() - writer.lastAckedMs
  }

  get adopted(): ReplicationView['adopted'] {
    if (this.#adoptions === undefined) return []
    const { adopted, settled } = this.#adoptions
    return [...adopted.values(), ...settled.list(this.#broker!.clock.now())]
  }

  get silent(): ReplicationView['silent'] {
    return this.#adoptions?.silent ?? []
  }

  get cluster(): ClusterView {
    const { files, node } = this.#context
    const { losses, strandedFolders, unverifiedFolders } = this.totals
    // An operator may have moved such a folder.
    for (const folders of [strandedFolders, unverifiedFolders]) {
      for (const folder of folders) if (files.list(folder).length === 0) folders.delete(folder)
    }
    return {
      address: node.identity().http,
      peers: this.#adoptions?.owners.all ?? [],
      neverAdopts: this.#settings.adoptAfterMs === 0,
      isStandingDown: this.coordinator?.departure.isStandingDown === true,
      shards: this.coordinator?.shards.servedTerms ?? [],
      shardError: this.coordinator?.shards.failure,
      adoptionRoomBytes: this.#context.freeBytes(),
      unfollowedShardBytes: this.coordinator?.shards.unfollowedBytes ?? [],
      deliveredCopies: this.totals.deliveredCopies,
      losses,
      strandedFolders: [...strandedFolders],
      unverifiedFolders: [...unverifiedFolders],
    }
  }

  get topicPatterns(): string {
    return this.#settings.replicatedTopics
  }

  isReplicated(topic: string): boolean {
    return this.#own.isReplicated(topic)
  }
}
