import path from 'node:path'

import type { OtherLogs, TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import { NO_INHERITED_STATE } from '../../replication/record/owner-record.ts'
import { COPIES_FOLDER } from '../../replication/term/kept-copy.ts'
import { RouteCalls } from '../calls/route-calls.ts'
import { Catalog } from '../catalog/catalog.ts'
import { migratingTopics } from '../catalog/migrating.ts'
import type { TopicEntry } from '../catalog/entry.ts'
import { LocalTopics } from '../catalog/local-topics.ts'
import { RestoredNode } from '../catalog/restored-node.ts'
import { ShardUse } from '../catalog/shard-use.ts'
import { Departure } from '../departure.ts'
import { DirectLinks } from '../direct/direct-links.ts'
import { IdLocks } from '../shards/id-locks.ts'
import { IdRequests } from '../ids/id-requests.ts'
import { Operations } from '../operations.ts'
import { Absences } from '../peers/absences.ts'
import { Backlogs } from '../peers/backlogs.ts'
import { tooOldText } from '../peers/minimum.ts'
import { NodeTrust } from '../peers/node-trust.ts'
import { Pace } from '../peers/pace.ts'
import { Peers } from '../peers/peers.ts'
import { PermitRequests } from '../peers/permits.ts'
import { Requests } from '../peers/requests.ts'
import { type Reach, ReachWatch } from '../reach.ts'
import { RemoteDelivery } from '../remote/remote-delivery.ts'
import { KeyClaims } from '../retired/key-claims.ts'
import { Removal } from '../retired/removal.ts'
import { isFlapping } from '../shards/placement.ts'
import { Shards } from '../shards/shards.ts'
import { StoredTombstones } from '../stored-tombstones.ts'
import type { ClusterTransport } from '../../replication/transport.ts'
import type { ParticipantContext } from '../conversion/context.ts'
import { Participant } from '../conversion/participant.ts'
import { Announcer } from './announcer.ts'
import { CatalogFollower } from './catalog-follower.ts'
import type { Components, CoordinatorContext } from './context.ts'
import { Routing } from './routing.ts'
import { shutDown } from './shutdown.ts'
import { Ticker } from './ticker.ts'
import { Homes } from '../homes/homes.ts'

/** A node's part in the cluster's catalog and partitioned topics. It wires the components, and the classes beside it run them. */
export class Coordinator {
  readonly absences: Absences
  readonly backlogs: Backlogs
  readonly catalog: Catalog
  readonly conversions: Participant
  readonly departure: Departure
  readonly homes: Homes
  readonly idLocks: IdLocks
  readonly idRequests: IdRequests
  readonly operations: Operations
  readonly pace: Pace | undefined
  readonly peers: Peers
  readonly reachWatch: ReachWatch
  readonly routes: RouteCalls
  readonly routing: Routing
  readonly shards: Shards
  readonly #context: CoordinatorContext
  readonly #components: Components
  readonly #follower: CatalogFollower
  readonly #ticker: Ticker
  readonly #announcer: Announcer
  readonly #stopping = new AbortController()

  constructor(context: CoordinatorContext) {
    const { broker, transport, network, streams, own } = context
    const { clock, random } = broker
    this.#context = context
    const ownId = Math.floor(random() * 2 ** 52).toString(16)
    const catalog = new Catalog(
      transport.catalog,
      clock,
      streams.logger,
      migratingTopics(broker.topicRules),
    )
    catalog.onLoss = (loss) => streams.metrics.addLoss(loss)
    const peers = new Peers(transport.bus, clock, () => this.#announcer.status())
    peers.onRefused = ({ address }) => streams.logger.error(tooOldText([address]))
    const trust = new NodeTrust(clock, peers)
    const { signal } = this.#stopping
    const direct = network && new DirectLinks({ network, clock, logger: streams.logger }, peers)
    const requests = new Requests(transport.bus, { clock, random, signal, direct }, ownId)
    broker.channelLimits.permits = new PermitRequests(broker, catalog, peers, requests)
    this.routes = new RouteCalls({
      clock,
      peers,
      requests,
      answer: context.answerRoute,
      answerJobs: context.answerJobs,
      answerWatches: context.answerWatches,
    })
    const restored = new RestoredNode(streams.files, context.dataPath, streams.logger)
    const topics = new LocalTopics(broker, catalog, restored, {
      routerOf: (entry) => this.routing.routerOf(entry),
      opened: (part) => this.conversions.opened(part),
      awaitHome: (topic) => this.homes.awaitHome(topic),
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
      onOpened: (shard: number, parts: readonly TopicPart[]): void => {
        this.#components.remote.opened(shard, parts)
        this.backlogs.reportOpened(shard, parts)
      },
      otherLogsOf: (entry: TopicEntry, shard: number): OtherLogs | undefined =>
        keyClaims.otherLogsOf(entry, shard),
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
      nodeOwners: context.nodeOwners,
      random,
      signal,
    }
    const keyClaims = new KeyClaims(shared)
    this.idLocks = new IdLocks({ ...streams, ...shared })
    this.idRequests = new IdRequests({ ...streams, ...shared })
    this.operations = new Operations({ ...streams, ...shared })
    const remote = new RemoteDelivery({
      ...shared,
      logger: streams.logger,
    })
    const participating: ParticipantContext = {
      ...streams,
      ...shared,
      earlierLogs: remote.earlierLogs,
      freeDiskBytes: context.freeDiskBytes,
      written: context.written,
      servedStreams: context.servedStreams,
      leaseInFlight: (parts) => remote.handOver(parts),
      useShard: (shard) => {
        this.useShard(shard)
        this.#ticker.maintain()
      },
    }
    this.conversions = new Participant(participating)
    this.homes = new Homes(
      participating,
      this.operations,
      () => !this.hasQuorum && this.sinceAnsweredMs > streams.quorumTimeoutMs,
    )
    this.operations.ensureHome = (name) => this.homes.ensure(name)
    const tombstones = new StoredTombstones(streams.files, context.dataPath, streams.logger)
    this.departure = new Departure({ ...streams, ...shared }, tombstones)
    this.shards.standsDown = () => this.departure.isStandingDown
    this.shards.isSlow = () => this.pace?.leavesShards === true
    this.shards.isOverdue = (id) => this.pace?.isOverdue(id) === true
    this.shards.leaseInFlight = (parts) => {
      // A consumer that is closed after the handover would block its keys until the message timeout.
      if (this.pace?.closesConsumers === true) remote.relay.closeConsumers()
      remote.handOver(parts)
    }
    this.backlogs = new Backlogs(transport.bus, clock, peers, catalog)
    this.catalog = catalog
    this.peers = peers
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
      this.pace.onOverdue = (id) => remote.takeBack(id)
      this.pace.onDropout = (id, delay) => trust.failed(id, delay)
    }
    this.absences = new Absences(clock, peers)
    const components: Components = {
      absences: this.absences,
      backlogs: this.backlogs,
      catalog,
      conversions: this.conversions,
      departure: this.departure,
      direct,
      homes: this.homes,
      idLocks: this.idLocks,
      idRequests: this.idRequests,
      operations: this.operations,
      pace: this.pace,
      peers,
      reachWatch: this.reachWatch,
      remote,
      removal: new Removal({ ...streams, ...shared }),
      requests,
      restored,
      shards: this.shards,
      signal,
      topics,
      trust,
    }
    this.#components = components
    this.routing = new Routing(context, components)
    this.#follower = new CatalogFollower(context, components, this.routing, () =>
      this.#ticker.maintain(),
    )
    this.#ticker = new Ticker(context, components, this.routing, this.#follower)
    this.#announcer = new Announcer(
      context,
      components,
      ownId,
      this.routing,
      this.#follower,
      this.#ticker,
    )
  }

  /** Whether consumers of partitioned topics should prefer another node, because this one keeps failing. */
  get isFlapping(): boolean {
    return this.#ticker.hasShards && isFlapping(this.peers.self, this.peers.others)
  }

  /** Must finish before the replicated topics are opened. @throws the abort reason. */
  readCatalog(signal: AbortSignal, onFailure: (reason: string) => void): Promise<void> {
    return this.#follower.read(signal, onFailure)
  }

  /** Call once the replicated topics are open. */
  start(): void {
    this.#follower.start()
    this.peers.onStatus = (status) => this.#announcer.heard(status)
    this.peers.start()
    this.backlogs.start()
    this.homes.start()
    void this.#ticker.run()
  }

  get forwarded(): Readonly<Requests['forwarded']> {
    return this.#components.requests.forwarded
  }

  /** For responses to leases that come without a connection. */
  get leaseCalls(): RemoteDelivery['leaseCalls'] {
    return this.#components.remote.leaseCalls
  }

  /** Whether every shard in use has a leader that this node reaches. */
  get reachesAllShards(): boolean {
    return this.reach.lacking.length === 0
  }

  get transport(): ClusterTransport {
    return this.#context.transport
  }

  /** Whether this node serves messages of a topic outside the shards. */
  hasEarlierLog(topic: TopicName): boolean {
    return this.#components.remote.earlierLogs.has(topic)
  }

  /** Makes sure that a shard exists and has a leader. */
  useShard(shard: number): void {
    this.#ticker.useShard(shard)
  }

  leads(shard: number): boolean {
    return this.routing.leads(shard)
  }

  /** Whether neither NATS nor another node responds. */
  get isCutOff(): boolean {
    return !this.#components.topics.isFollowing && this.peers.others.length === 0
  }

  /** Whether NATS has lately acknowledged a write of this node, or answered its read of the catalog. */
  get hasQuorum(): boolean {
    const { term } = this.#context.own
    if (term !== undefined) return !term.writer.isWaitingLong
    return this.#follower.isAnswered || this.shards.led.values().some((one) => one.hasMandate)
  }

  /** The time since NATS last answered a read of the catalog. */
  get sinceAnsweredMs(): number {
    return this.#context.broker.clock.now() - this.#follower.answeredMs
  }

  get reach(): Reach {
    const { shards } = ShardUse.of(this.catalog.entries)
    return {
      lacking: shards.filter((shard) => !this.#components.remote.reaches(shard)),
      hasQuorum: this.hasQuorum,
    }
  }

  onDefect(error: unknown): void {
    this.#context.broker.onDefect(error)
  }

  /** The messages of former leaders whose responses can reach the successor only through this node. */
  get movedCount(): number {
    return this.#components.remote.movedCount
  }

  /** Hands the shards over while clients are still served, and then ends all background work. */
  async handOver(): Promise<void> {
    await shutDown(this.#context.broker, this.#components, this.routing)
    this.#stopping.abort(new Error('nsqd is shutting down'))
  }
}
