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
import type { TopicName } from '@tsq/protocol'

import type { Diagnoser, Tested } from './diagnosis/diagnoser.ts'
import { DeletedStreams } from './migrations/node-streams/deleted-streams.ts'
import { NodeStreams } from './migrations/node-streams/node-streams.ts'
import type { Node } from './migrations/node-streams/own-records.ts'
import { OwnStream } from './migrations/node-streams/own-stream.ts'
import type { Holdings } from './partitions/calls/coverage.ts'
import { dataPathOf, holdingsOf } from './partitions/coordinator/holdings.ts'
import type { RouteAnswer, RouteCall } from './partitions/calls/route-calls.ts'
import { Coordinator } from './partitions/coordinator/coordinator.ts'
import type { Network } from './partitions/direct/network.ts'
import { JoinCheck } from './partitions/peers/minimum.ts'
import { FEATURES } from './partitions/peers/peers.ts'
import { SLOW } from './partitions/peers/pace.ts'
import { type AskNode, CUT_OFF, NO_REACH, type Reach } from './partitions/reach.ts'
import { reachText } from './partitions/reach-probe.ts'
import type { Cluster } from './replication/cluster.ts'
import type { ClusterTransport, LocalDisks } from './replication/transport.ts'
import { ReplicationMetrics } from './replication/metrics.ts'
import { MAX_STOP_MS, type StreamContext } from './replication/term/stream-term.ts'
import { LIMITS, type Limits } from './replication/compaction/due.ts'
import type { ReplicationOptions } from './replication/options.ts'
import { retryForever } from './replication/retry.ts'
import type {
  ClusterView,
  KnownOwner,
  ReplicationView,
  StreamState,
  UnmovedTopic,
} from './replication/stats.ts'
import { allOwners } from './replication/term/owners.ts'
import { SavedTime } from './time/saved-time.ts'
import { TimeKeeper } from './time/time-keeper.ts'
import type { ShardLeader } from './partitions/shards/shard-leader.ts'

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
  /** Tests announce fewer, in order to play a node of an earlier release. */
  readonly features?: readonly string[]
  /** Resolves once connected. @throws {StartupError} if the server is unsuitable for replica streams. */
  connect(signal: AbortSignal, onFailure: (reason: string) => void): Promise<Cluster>
  /** Undefined if the system does not report it. */
  freeBytes(): number | undefined
}

type Settings = ReplicationOptions & { readonly syncTimeoutMs: number }

/** Connects a node to its cluster, whose replicated topics are stored in JetStream. */
export class Replication implements ReplicationView {
  readonly #settings: Settings
  readonly #context: ReplicationContext
  readonly #stopping = new AbortController()
  readonly #own: OwnStream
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
  #nodeStreams: NodeStreams | undefined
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
    this.#own = new OwnStream(
      context.node,
      context.files,
      settings.replicatedTopics,
      this.#stopping.signal,
    )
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
    const { quorumTimeoutMs, syncTimeoutMs } = this.#settings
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
        features: this.#context.features ?? FEATURES,
        nodeOwners: () => this.#nodeStreams?.owners() ?? allOwners(cluster.replicaStreams),
        freeDiskBytes: () => this.#context.freeBytes(),
        written: () => this.#written(),
        servedStreams: () => this.#openStreams,
        answerJobs: (request) => (signal.aborted ? undefined : this.answerJobs?.(request)),
        answerWatches: (request) => (signal.aborted ? undefined : this.answerWatches?.(request)),
        answerRoute: (call) => (signal.aborted ? undefined : this.answerRoute?.(call)),
      })
    if (transport !== undefined)
      this.#time?.listen(transport.bus, Math.floor(broker.random() * 2 ** 52).toString(16))
    if (transport !== undefined) await this.#checkPeers(context, transport)
    await coordinator?.readCatalog(signal, onFailure)
    // NATS has a quorum now, so after an outage the nodes on its machines can answer.
    await this.#time?.start()
    // The polls try again.
    await coordinator?.shards.removeFormerFolders().catch(() => undefined)
    const deleted = new DeletedStreams(context, coordinator?.catalog)
    await this.#own.open(broker, context, deleted, () => this.#endFirstAttempt!())
    signal.throwIfAborted()
    coordinator?.start()
    this.coordinator = coordinator
    this.#nodeStreams = new NodeStreams({
      own: this.#own,
      broker,
      streams: context,
      deleted,
      signal,
      folder: path.join(dataPath, 'adopted'),
      hasOlderPeers: () => coordinator?.homes.hasOlderPeers,
      freeBytes: () => this.#context.freeBytes(),
      onNoRoom: (bytes) => coordinator?.shards.dropStandbys(bytes),
    })
    this.#running = this.#nodeStreams.run()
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

  /** Whether the nodes' streams that this node owns have stored everything so far, within `--quorum-timeout`. */
  #written(): Promise<boolean> {
    const streams = [this.#own.term?.writer, ...(this.#nodeStreams?.restored.values() ?? [])]
    const isWritten = Promise.all(streams.map(async (stream) => stream?.written())).then(
      () => true,
      () => false,
    )
    return withTimeout(this.#broker!.clock, this.#settings.quorumTimeoutMs, isWritten, () => false)
  }

  /** Where this node's own logs are: in its data path, and in its stream if it has one. */
  get #ownStreams(): KnownOwner[] {
    const { streamName } = this
    const address = this.#context.node.identity().http
    return [dataPathOf(address), ...(streamName === undefined ? [] : [{ streamName, address }])]
  }

  /** The streams and the data path whose logs this node can move into shards. */
  get #openStreams(): string[] {
    const own = this.#own.closedBecause === undefined ? this.#ownStreams : []
    const restored = this.adopted.filter(({ state }) => state !== 'reading')
    return [...own, ...restored].map(({ streamName }) => streamName)
  }

  /** What this node serves of a topic now, or of all topics. */
  holdingsOf(topic: string | undefined): Holdings {
    return holdingsOf(topic, {
      coordinator: this.coordinator,
      own: this.#ownStreams,
      isOpen: this.#own.closedBecause === undefined,
      restored: this.adopted,
      others: this.#nodeStreams?.known.possible,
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
   * Stops claiming streams, and closes the direct connections from other nodes. This node's own stay open for
   * the publishes that it has forwarded. The topics are served until the broker is closed.
   */
  beginStop(): void {
    this.#stopping.abort(new Error('nsqd is shutting down'))
    this.#context.network?.stopListening()
  }

  /**
   * Records a graceful shutdown in all owned streams. The broker must be closed.
   *
   * @param isDrained whether the backlog is empty, so that other nodes need not wait for this one.
   */
  async stop(isDrained: boolean): Promise<void> {
    this.beginStop()
    this.#context.network?.close()
    await this.#running
    await Promise.all([this.#own.stop(isDrained), this.#nodeStreams?.stop()])
    await this.#cluster?.releaseReserve?.()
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
    if (this.#fullBecause !== undefined) return 'full'
    if (this.#nodeStreams === undefined || this.#own.openError !== '') return 'connecting'
    const hasQuorum = this.coordinator?.hasQuorum ?? this.#own.term?.writer.isWaitingLong === false
    if (!hasQuorum) return 'no quorum'
    return this.unreplicatedBytes > 0 ? 'stating' : 'open'
  }

  /** Whether publishes to replicated topics are refused now. */
  get isRefusing(): boolean {
    const refusal = this.#own.term?.writer.refusal ?? this.#cluster?.replicaStreams.checks?.refusal
    return (this.#own.closedBecause ?? refusal) !== undefined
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
    const { replicaStreams, transport } = this.#cluster ?? {}
    const shards = this.coordinator?.shards.servedTerms ?? []
    const all = [
      ...shards.map(({ shard }) => transport?.shards.replicasOf?.(String(shard))),
      replicaStreams?.replicasOf?.(this.streamName ?? ''),
    ]
    return all.filter((one) => one !== undefined).toSorted((a, b) => a.available - b.available)[0]
  }

  get #led(): ShardLeader[] {
    return [...(this.coordinator?.shards.led.values() ?? [])]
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
    const [led] = this.#led
    const heard = this.coordinator?.reachWatch.nodes
    const addresses = [...this.#peers, ...(heard?.values() ?? [])].map(({ address }) => address)
    const own = this.#context.node.identity().http
    const slow = this.coordinator?.pace?.slowNodes
    return {
      access: this.#cluster?.access,
      probations: this.coordinator?.peers.self.probations,
      slowNodes: [...(heard?.values() ?? [])].flatMap(({ id, address }) =>
        slow?.includes(id) === true ? address : [],
      ),
      stream: led && { name: String(led.shard), write: () => led.testWrite() },
      nodes: [...new Set(addresses)]
        .filter((one) => one !== own)
        .map((address) => heard?.get(address) ?? { address }),
    }
  }

  get #peers(): ClusterView['peers'] {
    const owners = this.#nodeStreams?.known.all ?? []
    const addresses = new Set(this.coordinator?.peers.others.map(({ address }) => address))
    for (const { address } of owners) addresses.delete(address)
    // The last announcement of this node's former process may not have expired yet.
    addresses.delete(this.#context.node.identity().http)
    // A node announces itself before it listens, and may not know its port until then.
    const listening = [...addresses].filter((address) => !address.endsWith(':0'))
    return [...owners, ...listening.map((address) => ({ address }))]
  }

  get streamBytes(): number {
    return this.#led.reduce((sum, led) => sum + led.streamBytes, this.#own.term?.bytes ?? 0)
  }

  get waitingBytes(): number {
    const own = this.#own.term?.writer.waitingBytes ?? 0
    return this.#led.reduce((sum, led) => sum + led.waitingBytes, own)
  }

  get unreplicatedBytes(): number {
    return (
      (this.#own.term?.unreplicatedBytes ?? 0) + (this.coordinator?.homes.unreplicatedBytes ?? 0)
    )
  }

  get sinceOkMs(): number | undefined {
    const writer = this.#own.term?.writer
    if (writer === undefined) return this.coordinator?.sinceAnsweredMs
    return this.#broker!.clock.now() - writer.lastAckedMs
  }

  get adopted(): ReplicationView['adopted'] {
    return [...(this.#nodeStreams?.restored.values() ?? [])]
  }

  get silent(): ReplicationView['silent'] {
    return this.#nodeStreams?.silent ?? []
  }

  get unmoved(): readonly UnmovedTopic[] {
    return this.coordinator?.homes.unmoved ?? []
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
      peers: this.#peers,
      absentPeers: this.coordinator?.absences.all ?? [],
      olderPeers: this.coordinator?.peers.lacking('homes') ?? [],
      ownStreamBytes: this.#own.term?.bytes,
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
    return this.#broker?.replicated.has(topic as TopicName) ?? this.#own.isReplicated(topic)
  }
}
