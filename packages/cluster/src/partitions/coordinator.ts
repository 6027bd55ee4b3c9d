import path from 'node:path'

import {
  type Broker,
  outlastHandlers,
  type Position,
  PublishFailure,
  systemMsOf,
  TopicFull,
  type TopicPart,
  UseAnotherNode,
} from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { POLL_MS, PROBATION } from '../detection/times.ts'
import type { StreamContext } from '../replication/term/stream-term.ts'
import type { PrimaryStream } from '../replication/primary/primary-stream.ts'
import { NO_INHERITED_STATE } from '../replication/term/owner-record.ts'
import { COPIES_FOLDER } from '../replication/term/kept-copy.ts'
import { pause, retryForever } from '../replication/retry.ts'
import { type RouteAnswer, type RouteCall, RouteCalls } from './calls/route-calls.ts'
import { Catalog, TOPICS } from './catalog/catalog.ts'
import { addLocalChannel, beginChange, type Change } from './catalog/changes.ts'
import { channelIn, type TopicEntry, usedShards } from './catalog/entry.ts'
import { LocalTopics } from './catalog/local-topics.ts'
import { LostChanges } from './catalog/lost-changes.ts'
import { RestoredNode } from './catalog/restored-node.ts'
import { seekOf } from './catalog/seek.ts'
import { within } from './deadline.ts'
import { Departure } from './departure.ts'
import { DirectLinks } from './direct/direct-links.ts'
import type { Network } from './direct/network.ts'
import { Forwarder } from './forwarding/forwarder.ts'
import { Router, type RouterHost } from './forwarding/router.ts'
import { SendWindow } from './forwarding/send-window.ts'
import { IdLocks } from './ids/id-locks.ts'
import { IdRequests } from './ids/id-requests.ts'
import { Operations } from './operations.ts'
import { Backlogs } from './peers/backlogs.ts'
import { ClockDifferences } from './peers/clock-differences.ts'
import { NodeTrust } from './peers/node-trust.ts'
import { Pace } from './peers/pace.ts'
import { FEATURES, Peers, type Status } from './peers/peers.ts'
import { PermitRequests } from './peers/permits.ts'
import { Requests } from './peers/requests.ts'
import { type AskNode, CUT_OFF, type Reach, ReachWatch } from './reach.ts'
import { RemoteDelivery } from './remote/remote-delivery.ts'
import { isFlapping } from './shards/placement.ts'
import { Shards } from './shards/shards.ts'
import { HANDOVER_MS } from './shards/times.ts'
import { StoredTombstones } from './stored-tombstones.ts'
import type { ClusterTransport } from '../replication/transport.ts'
import { shareQueues } from './catalog/joining.ts'
import { Participant } from './conversion/participant.ts'

/** Without partitions, a node announces itself and polls the catalog once in this many seconds. */
const IDLE_TICKS = 3
/** A node is certainly older than this one if it announces this much more uptime. */
const OLDER_MS = 1_000
/** How long a stopping node waits for the publishes that it has forwarded. */
const FLUSH_MS = 5_000

export interface CoordinatorContext {
  readonly broker: Broker
  readonly transport: ClusterTransport
  /** Undefined without direct forwarding. */
  readonly network: Network | undefined
  /** Without it, the node never turns clients away. */
  readonly askNode: AskNode | undefined
  /** The context of the nodes' own replica streams. */
  readonly streams: StreamContext
  readonly own: PrimaryStream
  readonly dataPath: string
  /** `--replicate-standby` */
  readonly isStandby: boolean
  readonly adoptAfterMs: number
  /** Undefined if the system does not report it. */
  readonly freeDiskBytes: () => number | undefined
  /** Whether the own and the adopted streams have, in time, stored everything done so far. */
  readonly written: () => Promise<boolean>
  /** The replica streams whose logs are open here. */
  readonly servedStreams: () => readonly string[]
  /** Runs an HTTP route for another node. Returns undefined while this one starts or stops. */
  readonly answerRoute: (call: RouteCall) => Promise<RouteAnswer> | undefined
}

/** A node's part in the cluster's catalog and partitioned topics. */
export class Coordinator implements RouterHost {
  readonly backlogs: Backlogs
  readonly catalog: Catalog
  readonly conversions: Participant
  readonly departure: Departure
  readonly idLocks: IdLocks
  readonly idRequests: IdRequests
  readonly operations: Operations
  readonly pace: Pace | undefined
  readonly peers: Peers
  readonly reachWatch: ReachWatch
  readonly routes: RouteCalls
  readonly shards: Shards
  /** The addresses of the nodes up to 0.6.0 that last announced messages outside the partitions. */
  readonly withEarlierLogs = new Set<string>()
  readonly #context: CoordinatorContext
  readonly #id: string
  readonly #startMs: number
  /** Orders the nodes by how long they have run. */
  #startedAt: number
  readonly #requests: Requests
  readonly #trust: NodeTrust
  readonly #direct: DirectLinks | undefined
  readonly #remote: RemoteDelivery
  readonly #topics: LocalTopics
  readonly #lostChanges: LostChanges
  readonly #restored: RestoredNode
  readonly #routers = new Map<TopicName, Router>()
  readonly #forwarders = new Map<number, Forwarder>()
  readonly #window: SendWindow
  readonly #probers = new Map<number, Forwarder>()
  /** Channels that a SUB is creating. */
  readonly #creating = new Map<string, Promise<void>>()
  readonly #stopping = new AbortController()
  /** Shards that are needed although they may have no partition. */
  readonly #otherShards = new Set<number>()
  /** Whether any topic was ever partitioned, or has had a schedule. Shards are neither polled nor led before. */
  #hasShards = false
  /** Whether the own replica stream has yet to record a change to a partitioned topic. */
  #isUnrecorded = false
  #isFollowingUp = false

  constructor(context: CoordinatorContext) {
    const { broker, transport, network, streams, own } = context
    const { clock, random } = broker
    this.#context = context
    this.#id = Math.floor(random() * 2 ** 52).toString(16)
    this.#startMs = clock.now()
    this.#startedAt = clock.wallMs()
    const catalog = new Catalog(transport.catalog, clock, streams.logger, TOPICS)
    catalog.onLoss = (loss) => streams.metrics.addLoss(loss)
    const peers = new Peers(transport.bus, clock, () => this.#status())
    this.#trust = new NodeTrust(clock, peers)
    const { signal } = this.#stopping
    const direct = network && new DirectLinks({ network, clock, logger: streams.logger }, peers)
    const requests = new Requests(transport.bus, { clock, random, signal, direct }, this.#id)
    broker.channelLimits.permits = new PermitRequests(broker, peers, requests)
    this.routes = new RouteCalls({ clock, peers, requests, answer: context.answerRoute })
    this.#restored = new RestoredNode(streams.files, context.dataPath, streams.logger)
    const topics = new LocalTopics(broker, catalog, this.#restored, {
      routerOf: (entry) => this.#routerOf(entry),
      opened: (part) => this.conversions.opened(part),
      updateShards: (name) => this.shards.led.forEach((led) => led.update(name)),
      // The newest message counts, not the end of the log: an unclean shutdown skips sequence numbers.
      hasFollowed: (part) =>
        part.log.holes.countBack(part.log.committedSequence, 1) + 1 <= own.followedEnd(part.name),
    })
    const shardContext = {
      ...streams,
      replicaStreams: transport.shards,
      role: 'shard',
      broker,
      catalog,
      folder: path.join(context.dataPath, COPIES_FOLDER),
      isStandby: context.isStandby,
      onUndecided: (part: TopicPart) => this.conversions.opened(part),
      ownerRecord: () => own.ownerRecord(NO_INHERITED_STATE),
    } as const
    this.shards = new Shards(shardContext, peers, requests)
    const shared = {
      broker: context.broker,
      catalog,
      topics,
      peers,
      requests,
      shards: this.shards,
      shardStreams: transport.shards,
      random,
      signal,
    }
    this.idLocks = new IdLocks({ ...streams, ...shared })
    this.idRequests = new IdRequests({ ...streams, ...shared })
    this.operations = new Operations({ ...streams, ...shared })
    this.#remote = new RemoteDelivery({
      ...shared,
      logger: streams.logger,
      adoptAfterMs: context.adoptAfterMs,
    })
    this.conversions = new Participant({
      ...streams,
      ...shared,
      earlierLogs: this.#remote.earlierLogs,
      freeDiskBytes: context.freeDiskBytes,
      written: context.written,
      servedStreams: context.servedStreams,
      leaseInFlight: (parts) => this.#remote.handOver(parts),
      useShard: (shard) => {
        this.useShard(shard)
        this.#maintain()
      },
    })
    const tombstones = new StoredTombstones(streams.files, context.dataPath, streams.logger)
    this.departure = new Departure({ ...streams, ...shared }, tombstones)
    this.shards.standsDown = () => this.departure.isStandingDown
    this.shards.isSlow = () => this.pace?.leavesShards === true
    this.shards.isOverdue = (id) => this.pace?.isOverdue(id) === true
    this.shards.leaseInFlight = (parts) => {
      // A consumer that is closed after the handover would block its keys until the message timeout.
      if (this.pace?.closesConsumers === true) this.#remote.relay.closeConsumers()
      this.#remote.handOver(parts)
    }
    this.backlogs = new Backlogs(transport.bus, clock, peers, catalog)
    this.catalog = catalog
    this.peers = peers
    this.#requests = requests
    this.#window = new SendWindow(clock)
    this.#direct = direct
    this.#topics = topics
    this.#lostChanges = new LostChanges(catalog, streams.logger, streams.metrics)
    const { askNode } = context
    const { logger } = streams
    this.reachWatch = new ReachWatch({
      clock,
      logger,
      askNode,
      own: () => this.reach,
      isHeard: (id) => peers.find(id) !== undefined,
    })
    this.pace = askNode && new Pace({ clock, logger, peers, requests, signal })
    if (this.pace !== undefined) {
      this.pace.onOverdue = (id) => this.#remote.takeBack(id)
      this.pace.onDropout = (id, delay) => this.#trust.failed(id, delay)
    }
  }

  /** Whether consumers of partitioned topics should prefer another node, because this one keeps failing. */
  get isFlapping(): boolean {
    return this.#hasShards && isFlapping(this.peers.self, this.peers.others)
  }

  /** Must finish before the replicated topics are opened. @throws the abort reason. */
  async readCatalog(signal: AbortSignal): Promise<void> {
    const { broker, streams, own } = this.#context
    await retryForever(
      broker.clock,
      signal,
      () => this.catalog.refresh().then(() => shareQueues(broker, this.catalog)),
      (error) =>
        streams.logger.warn(`cannot read the catalog yet - ${error.message}`, { about: 'cluster' }),
    )
    this.#restored.load(this.catalog)
    broker.catalog = this.#topics
    own.catalogRevision = 0
  }

  /** Call once the replicated topics are open. */
  start(): void {
    this.catalog.onChange = (entry) => this.#entryChanged(entry, true)
    for (const entry of this.catalog.entries) this.#entryChanged(entry, false)
    const clocks = new ClockDifferences(this.#context.broker.clock, this.#context.streams.logger)
    this.peers.onStatus = (status) => {
      const { catalog, upMs, startedAt = 0 } = status
      clocks.observe(status)
      if (status.id !== this.#id) {
        const isOld = status.features?.includes('conversions') !== true
        if (isOld && status.earlierLogs !== undefined) this.withEarlierLogs.add(status.address)
        else this.withEarlierLogs.delete(status.address)
        this.reachWatch.heard(status)
        this.#trust.heard(status)
      }
      // The other node's clock may be ahead, so its start time yields to the uptimes.
      if (upMs > this.#upMs + OLDER_MS) this.#startedAt = Math.max(this.#startedAt, startedAt + 1)
      if (catalog > this.catalog.position) void this.#refresh()
      this.pace?.statusChanged()
      this.shards.statusChanged()
      this.idRequests.statusChanged()
      this.#direct?.statusChanged()
      this.#remote.statusChanged(status)
      for (const forwarder of this.#forwarders.values()) forwarder.statusChanged()
      for (const prober of this.#probers.values()) prober.statusChanged()
    }
    this.peers.start()
    this.backlogs.start()
    void this.#run()
  }

  get forwarded(): Readonly<Requests['forwarded']> {
    return this.#requests.forwarded
  }

  /** For responses to leases that come without a connection. */
  get leaseCalls(): RemoteDelivery['leaseCalls'] {
    return this.#remote.leaseCalls
  }

  /** Whether every shard in use has a leader that this node reaches. */
  get reachesAllShards(): boolean {
    return usedShards(this.catalog.entries).every((shard) => this.#remote.reaches(shard))
  }

  get transport(): ClusterTransport {
    return this.#context.transport
  }

  /** Whether this node serves messages of a topic outside the shards. */
  hasEarlierLog(topic: TopicName): boolean {
    return this.#remote.earlierLogs.has(topic)
  }

  /** Makes sure that a shard exists and has a leader. */
  useShard(shard: number): void {
    this.#otherShards.add(shard)
    this.#hasShards = true
  }

  /** Whether neither NATS nor another node responds. */
  get isCutOff(): boolean {
    return !this.#topics.isFollowing && this.peers.others.length === 0
  }

  get reach(): Reach {
    const used = new Set(usedShards(this.catalog.entries))
    return {
      lacking: [...used].filter((shard) => !this.#remote.reaches(shard)),
      hasQuorum: this.#context.own.term?.writer.isWaitingLong === false,
    }
  }

  get #upMs(): number {
    return this.#context.broker.clock.now() - this.#startMs
  }

  #status(): Status {
    const { network, own } = this.#context
    const { http, tcp } = own.ownerRecord(NO_INHERITED_STATE)
    const earlierLogs = this.#remote.earlierLogs.announced
    const intervalMs = this.#hasShards ? POLL_MS : IDLE_TICKS * POLL_MS
    return {
      id: this.#id,
      address: http,
      upMs: this.#upMs,
      intervalMs,
      catalog: this.catalog.position,
      isAvailable: this.shards.isAvailable,
      isMoving: this.shards.isMoving,
      shards: this.shards.status,
      standbys: this.shards.standbys,
      earlierLogs,
      slowNodes: this.pace?.slowNodes,
      isFailing: this.shards.isFailing || undefined,
      isNew: (own.hasNewDataPath && this.#upMs < PROBATION.firstMs) || undefined,
      probations: this.#trust.probations,
      startedAt: this.#startedAt,
      wallMs: Math.round(systemMsOf(this.#context.broker.clock)),
      features: FEATURES,
      direct: network && { key: network.key, address: tcp.endsWith(':0') ? undefined : tcp },
    }
  }

  async #run(): Promise<void> {
    const { clock } = this.#context.broker
    for (let tick = 1; ; tick++) {
      try {
        await pause(clock, POLL_MS, this.#stopping.signal)
      } catch {
        return
      }
      try {
        if (tick % IDLE_TICKS === 0) void this.#refresh()
        this.#trust.tick()
        this.idLocks.tick()
        this.conversions.tick()
        if (this.#hasShards) this.pace?.tick()
        if (this.#hasShards) this.#maintain()
        if (this.#hasShards) this.#remote.tick()
        this.reachWatch.tick(this.#hasShards).catch((error: unknown) => this.onDefect(error))
        if (this.reachWatch.isCutOff || this.pace?.closesConsumers === true) {
          this.#remote.relay.closeConsumers()
        }
        this.#reportBacklogs()
        this.#lostChanges.check([...this.shards.led.values()].flatMap((led) => led.aheadOfCatalog))
        if (this.#hasShards || tick % IDLE_TICKS === 0) this.peers.announce()
      } catch (error) {
        this.onDefect(error)
      }
    }
  }

  /** Other nodes' announcements trigger this, and a poll covers lost ones. */
  async #refresh(): Promise<void> {
    const { clock } = this.#context.broker
    const start = { wallMs: clock.wallMs(), nowMs: clock.now() }
    try {
      await this.catalog.refresh()
      this.#topics.isFollowing = true
      this.#topics.followed = start
    } catch {
      this.#topics.isFollowing = false
    }
  }

  #maintain(): void {
    const { broker } = this.#context
    this.#topics.createPartitioned()
    this.operations.resizer.resumeAbandoned()
    for (const [name, router] of this.#routers) {
      const values = broker.find(name)?.settings.forTopic()
      // A delayed message may keep its id in a former partition for any time.
      const windowMs = values?.trackIds === false ? values.dedupeForMs : Infinity
      const { resizer } = this.operations
      router.probeOnly(resizer.recentCounts(name, windowMs), resizer.recentlyMoved(name, windowMs))
    }
    const used = [...usedShards(this.catalog.entries), ...this.#otherShards]
    this.shards.poll(used).catch((error: unknown) => this.onDefect(error))
    void this.#followUp()
  }

  #reportBacklogs(): void {
    for (const [shard, led] of this.shards.led) {
      const parts = [...this.#routers.keys()].flatMap((name) => led.find(name) ?? [])
      this.backlogs.report(shard, parts)
    }
  }

  /** @param isNew false for what the catalog had when this node started. */
  #entryChanged(entry: TopicEntry, isNew: boolean): void {
    const { clock } = this.#context.broker
    this.departure.entryChanged(entry, isNew)
    this.operations.resizer.entryChanged(entry)
    const isNewLayout = entry.layout?.generation !== this.#routers.get(entry.name)?.generation
    this.#hasShards ||=
      entry.partitionCount > 0 || (entry.restore ?? entry.conversions) !== undefined
    this.#isUnrecorded ||= entry.layout !== undefined
    if (entry.layout === undefined) this.backlogs.forget(entry.name)
    try {
      this.#routerOf(entry)
      const hasSwitched = this.conversions.entryChanged(entry)
      this.#topics.entryChanged(entry)
      // The copies of dead letters and records have no entry of their own.
      if (hasSwitched) for (const led of this.shards.led.values()) led.updateAll()
    } catch (error) {
      this.onDefect(error)
    }
    // By then the catalog's position includes the entry.
    clock.soon(() => {
      if (this.#stopping.signal.aborted) return
      this.peers.announce()
      if (isNewLayout && this.peers.others.length > 0) this.#maintain()
      else void this.#followUp()
    })
  }

  /** Adds this node's older channels to partitioned topics, then records in its replica stream how far it has applied the catalog. */
  async #followUp(): Promise<void> {
    if (this.#isFollowingUp) return
    this.#isFollowingUp = true
    const { broker, own } = this.#context
    try {
      do {
        const { position, entries } = this.catalog
        const isUnrecorded = this.#isUnrecorded
        this.#isUnrecorded = false
        for (const { name } of entries.filter((one) => this.#topics.unlistedChannels(one).length)) {
          await this.catalog.update(name, (entry) => {
            const channels = this.#topics.unlistedChannels(entry)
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

  // ---- Routing --------------------------------------------------------------------------------------------------

  #routerOf(entry: TopicEntry): Router | undefined {
    const { name, layout } = entry
    const known = this.#routers.get(name)
    if (known?.isFor(layout) ?? layout === undefined) return known
    if (known !== undefined) known.isClosed = true
    this.#routers.delete(name)
    if (layout !== undefined) this.#routers.set(name, new Router(entry, layout, this))
    return this.#routers.get(name)
  }

  refusal(): PublishFailure | undefined {
    if (this.#context.broker.isDraining) return new UseAnotherNode('stopping', 'draining')
    return this.reachWatch.isCutOff ? new UseAnotherNode('replication', CUT_OFF) : undefined
  }

  tracksIds(topic: TopicName): boolean {
    return this.#context.broker.find(topic)?.intake.tracked !== undefined
  }

  forwarderOf(shard: number): Forwarder {
    return this.#forwarderIn(this.#forwarders, shard)
  }

  proberOf(shard: number): Forwarder {
    return this.#forwarderIn(this.#probers, shard)
  }

  #forwarderIn(forwarders: Map<number, Forwarder>, shard: number): Forwarder {
    let forwarder = forwarders.get(shard)
    if (forwarder === undefined) {
      const context = {
        ...this.#context.streams,
        peers: this.peers,
        requests: this.#requests,
        window: this.#window,
      }
      forwarders.set(shard, (forwarder = new Forwarder(shard, context)))
    }
    return forwarder
  }

  leads(shard: number): boolean {
    return this.shards.led.get(shard)?.takesPublishes === true
  }

  ensureChannel(
    topic: TopicName,
    channel: ChannelName,
    place?: Position,
  ): Promise<void> | undefined {
    const entry = this.catalog.get(topic)!
    if ((channelIn(entry, channel)?.created ?? Infinity) <= entry.confirmed) return undefined
    // A consumer without a position must not be refused for that of another.
    const key = `${topic}/${channel}/${place?.kind}`
    let creating = this.#creating.get(key)
    if (creating !== undefined) return creating
    const start = place && seekOf(this.#context.broker.find(topic)!, channel, place, false)
    if (place !== undefined && start === undefined) {
      throw new PublishFailure('other', `from: ${place.kind} not found on this node`)
    }
    const change: Change = { kind: 'create', channel, start }
    creating = this.operations
      .change(topic, change)
      .catch((cause: unknown) => {
        if (cause instanceof TopicFull) throw cause
        throw new PublishFailure('replication', (cause as Error).message, { cause })
      })
      .finally(() => this.#creating.delete(key))
    this.#creating.set(key, creating)
    return creating
  }

  subscribed(topic: TopicName, channel: ChannelName, from: Position | undefined): void {
    this.#remote.relay.subscribed(topic, channel, from)
  }

  onDefect(error: unknown): void {
    this.#context.broker.onDefect(error)
  }

  // ---- Stopping -------------------------------------------------------------------------------------------------

  /** The messages of former leaders whose responses can reach the successor only through this node. */
  get movedCount(): number {
    return this.#remote.movedCount
  }

  /**
   * Hands the shards over. Then waits for the handlers whose responses need this node, and for
   * forwarded publishes and responses. Clients are still served meanwhile.
   */
  async handOver(): Promise<void> {
    const { clock } = this.#context.broker
    let endMs = clock.now() + HANDOVER_MS
    const stopped = this.shards.stop()
    await within(clock, HANDOVER_MS, stopped)
      .catch(() => {
        // A successor that was still reading may use the rest of the grace period.
        endMs = Math.max(endMs, this.shards.lateHandoverEndMs)
        return within(clock, endMs - clock.now(), stopped)
      })
      .catch(() => {
        for (const led of this.shards.led.values()) led.end('its handover did not complete')
      })
    const leftMs = Math.max(endMs - clock.now(), 0)
    const { graceEndMs } = this.shards
    if (clock.now() < graceEndMs) {
      await outlastHandlers(this.#context.broker, () => this.movedCount, graceEndMs)
    }
    const flushed = [...this.#routers.values(), ...this.#forwarders.values()].map((one) =>
      one.flushed(),
    )
    await within(
      clock,
      Math.min(FLUSH_MS, leftMs),
      Promise.all([...flushed, this.#remote.flushed()]),
    ).catch(() => undefined)
    this.#stopping.abort(new Error('nsqd is shutting down'))
  }
}
