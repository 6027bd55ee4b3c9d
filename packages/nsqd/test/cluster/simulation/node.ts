import { Broker, type MemoryFiles, SCHEDULES_FOLDER, waitOutGrace } from '@tsq/broker'
import { Replication } from '@tsq/cluster/node'
import {
  emptyDisk,
  giveNodeStream,
  Link,
  RELEASED_FEATURES,
  type SimulatedNats,
  SimulatedNetwork,
  Volume,
  VolumeFiles,
} from '@tsq/cluster/testing'
import {
  ConnectionMemory,
  RecentWarnings,
  RecordingLogger,
  silentLogger,
  withDefaults,
} from '@tsq/daemon'
import type { TopicName } from '@tsq/protocol'
import { Random } from '@tsq/testing'
import { ProcessClock } from '@tsq/testing/simulation'

import { jobSettingsOn } from '../../../src/declare/job-settings.ts'
import { migrateChannel } from '../../../src/migrations/index.ts'
import { FlowMonitor } from '../../../src/flow/monitor.ts'
import { type NsqdOptions, nsqdOptions, nsqdRules } from '../../../src/options/options.ts'
import { type OpenSchedules, openShared } from '../../../src/schedules/open.ts'
import { QueueSchedules } from '../../../src/schedules/queue/queue-schedules.ts'
import { ownScheduleCalls } from '../../support/schedule-calls.ts'
import { Sessions } from '../../../src/session/sessions.ts'
import { whyKeyIsUnused } from '../../../src/session/unused-keys.ts'
import type { Transport } from '../../../src/session/transport.ts'
import { Connection, type ConnectionEvents } from './connection.ts'

export const MSG_TIMEOUT_MS = 5_000
/** No node replicates this topic. */
export const LOCAL_TOPIC = 'local'
const RESTORE_RESERVE_BYTES = 64 * 1024
const OPTIONS = {
  ...withDefaults(nsqdOptions, { ackAfter: 'write' }, nsqdRules),
  dataPath: '/data',
  // Nothing dials it. Sessions read it to tell clients that this node is part of a cluster.
  replicateTo: 'nats://simulated',
  maxBytesPerFile: 8_192,
  msgTimeoutMs: MSG_TIMEOUT_MS,
}
/** Small, so that streams are purged and messages copied forward within a scenario. */
const LIMITS = {
  purgeBytes: 1_024,
  lastPurgeBytes: 512,
  unneededBytes: 2_048,
  purgeRangeBytes: 512,
  copiedBytes: 2_048,
  gapBytes: 64,
  segmentBytes: 2_048,
}

export type Flags = Partial<NsqdOptions> & {
  /** Whether it ignores the cluster's time, as a node does that has heard no other yet. */
  readonly usesSystemClock?: boolean
  /** The HTTP address that it announces, for tests whose clients dial it. */
  readonly address?: string
  /** Whether its owner records leave its release open, as those of other releases do. */
  readonly omitsPeerProtocol?: boolean
  /**
   * Whether it plays a node of 0.9.0: it has a stream of its own, and moves no log by itself. Unlike
   * such a node, it adopts no other node's stream.
   */
  readonly isReleased?: boolean
  /** Gives it the stream that 0.9.0 has left, and keeps it from ending any stream while this is true. */
  readonly holdsMoves?: () => boolean
  /** How far its clock may be off, either way; 200 by default. */
  readonly maxSkewMs?: number
}

/** A node moves no log that has a stream until it knows the releases of the other nodes. */
function hold(homes: object, isHeld: () => boolean): void {
  Object.defineProperty(homes, 'hasOlderPeers', {
    get: () =>
      isHeld() ? undefined : Reflect.get(Object.getPrototypeOf(homes), 'hasOlderPeers', homes),
  })
}

/** An nsqd without ports, from its start to its death. */
export class SimulatedNode {
  readonly nodeId: number
  /** Differs for each process. */
  readonly name: string
  readonly flags: Flags
  readonly clock: ProcessClock
  readonly link: Link
  readonly network: SimulatedNetwork
  readonly files: MemoryFiles
  /** `files`, with faults. */
  readonly disk: VolumeFiles
  readonly broker: Broker
  readonly flow: FlowMonitor
  readonly replication: Replication
  readonly connections = new Set<Transport>()
  readonly warnings: RecentWarnings
  readonly notes: string[] = []
  schedules: OpenSchedules | undefined
  queueSchedules: QueueSchedules | undefined
  /** What its nsqlookupds report when it stops. */
  tombstonesAtStop = { topics: [] as TopicName[], isComplete: true }
  /** Whether its wait for the replicated topics is over. Local topics are served from the start. */
  isListening = false
  isStopping = false
  /** Whether it was killed, or has lost a shard without handing it over. */
  hasFailed = false
  readonly sessions: Sessions
  readonly #schedulesEnd = new AbortController()

  /** @param onDefect called for log lines that must never occur. */
  constructor(
    nats: SimulatedNats,
    nodeId: number,
    onDefect: (text: string) => void,
    files = emptyDisk(),
    flags: Flags = {},
    volume = new Volume(),
    clockAheadMs = 0,
  ) {
    const { timeline, random } = nats
    const { maxSkewMs = 200 } = flags
    const clock = new ProcessClock(timeline, clockAheadMs + random.between(-maxSkewMs, maxSkewMs))
    const name = `node${nodeId}@${Math.round(timeline.now)}`
    const note = (text: string) => {
      this.notes.push(text)
      if (text.includes('no longer leading')) this.hasFailed = true
      if (process.env['TSQ_TRACE']) console.log(Math.round(timeline.now), name, text)
      if (/internal error|are lost|is gone|Error/.test(text)) onDefect(`${name}: ${text}`)
    }
    const output = {
      ...silentLogger(),
      isEnabled: () => true,
      debug() {},
      info: note,
      warn: note,
      error: note,
    }
    this.warnings = new RecentWarnings(() => clock.now())
    const logger = new RecordingLogger(output, this.warnings)
    const options = { ...OPTIONS, ...flags, nodeId }
    // A machine keeps its address through restarts, and with it its record of failures.
    const http = flags.address ?? (nats.machines === undefined ? name : `node${nodeId}:4151`)
    const identity = {
      node: name,
      tcp: name,
      http,
      version: 'test',
      ...(flags.omitsPeerProtocol && { peerProtocol: undefined }),
    }
    const ownRandom = new Random(random.below(2 ** 30))
    this.nodeId = nodeId
    this.name = name
    this.flags = flags
    this.clock = clock
    const { machines } = nats
    machines?.place(clock, nodeId, { address: http, reach: () => this.replication.reach })
    this.files = files
    this.link = new Link(nats, clock)
    this.network = new SimulatedNetwork(nats, clock, name)
    files.clock = clock
    const disk = new VolumeFiles(files, volume)
    this.disk = disk
    if (flags.isReleased === true || flags.holdsMoves?.()) giveNodeStream(nats.nodes, files, nodeId)
    this.replication = new Replication(options, {
      ...(flags.isReleased === true && { features: RELEASED_FEATURES }),
      node: { nodeId, dataPath: options.dataPath, identity: () => identity },
      files: disk,
      logger,
      network: options.directForwarding ? this.network : undefined,
      ...(machines && { askNode: (address: string) => machines.askNode(clock, address) }),
      limits: LIMITS,
      freeBytes: () => volume.freeBytes - RESTORE_RESERVE_BYTES,
      connect: async (signal) => machines?.connect(clock, logger, signal) ?? this.link.cluster,
    })
    // `--replicated-topics` cannot say "all but one", and tests name their topics freely.
    const { replicator } = this.replication
    const isSelected = replicator.isReplicated.bind(replicator)
    Object.assign(replicator, {
      isReplicated: (topic: TopicName) => topic !== LOCAL_TOPIC && isSelected(topic),
    })
    const broker = new Broker(
      { ...options, prefersNear: false, migrateChannel },
      {
        files: disk,
        clock: flags.usesSystemClock === true ? clock : this.replication.clockFrom(clock),
        random: () => ownRandom.next(),
        logger,
        replicator: this.replication.replicator,
      },
    )
    this.broker = broker
    this.flow = new FlowMonitor(broker)
    this.sessions = new Sessions({
      refusals: this.flow.refusals,
      options,
      logger,
      turn: broker.turn,
      clock: broker.clock,
      memory: new ConnectionMemory(2 ** 30),
      auth: undefined,
      isTlsRequired: false,
      maxDelayOf: (topic) => broker.maxDelayOf(topic),
      isDeclared: (topic) => broker.find(topic)?.settings.isDeclared === true,
      holdOf: (topic) => this.replication.holdOf(topic),
      prepareForJob: jobSettingsOn(this),
      whyKeyIsUnused: (topic) => whyKeyIsUnused({ broker }, topic),
      topic: (topic) => broker.topic(topic),
      topicForEvents: (topic) => broker.topicForEvents(topic),
      leaseRoute: (topic, channel, sender) => broker.leaseRoute?.(topic, channel, sender),
    })
    const { holdsMoves } = flags
    if (holdsMoves !== undefined) this.replication.whenOpen(({ homes }) => hold(homes, holdsMoves))
    this.replication.start(broker).then(
      () => (this.isListening = !this.isStopping),
      (error: Error) => this.isStopping || onDefect(`${name} does not start: ${error.message}`),
    )
  }

  /** As `ScheduleService` does it, whose dynamic import would take real time. */
  startSchedules(configured = new Map()): void {
    const { broker, disk: files, name } = this
    const folder = `${OPTIONS.dataPath}/${SCHEDULES_FOLDER}`
    const { signal } = this.#schedulesEnd
    const limits = { maxMsgSize: OPTIONS.maxMsgSize, maxSleepMs: 15_000 }
    const context = { ...limits, broker, files, folder, configured, signal, address: () => name }
    const calls = { replication: this.replication, ask: ownScheduleCalls(this) }
    this.queueSchedules = new QueueSchedules(context)
    this.replication.whenOpen((coordinator) => {
      if (!this.isStopping) this.schedules = openShared({ ...context, ...calls }, coordinator)
    })
  }

  get coordinator() {
    return this.replication.coordinator!
  }

  connect(events: ConnectionEvents): Connection {
    const connection = new Connection(this, events)
    this.accept(connection)
    connection.send('  V2')
    return connection
  }

  accept(transport: Transport): void {
    this.connections.add(transport)
    this.sessions.open(transport)
  }

  kill(): void {
    this.hasFailed = true
    this.#exit()
  }

  #exit(): void {
    this.isListening = false
    this.isStopping = this.clock.isDead = true
    this.link.close()
    this.network.nats.machines?.exit(this.clock)
    this.network.reset()
    this.network.close()
    for (const connection of this.connections) connection.destroy()
  }

  /** As `Nsqd.close` does it. */
  async stop(): Promise<void> {
    const { coordinator } = this.replication
    this.isStopping = true
    this.#schedulesEnd.abort()
    this.queueSchedules?.stop()
    if (this.schedules !== undefined) await this.schedules.close()
    await waitOutGrace(this.broker, OPTIONS.shutdownGraceMs, coordinator?.shards)
    await coordinator?.handOver()
    await coordinator?.departure.stop(async () => this.tombstonesAtStop)
    await this.replication.awaitQuorumToStop()
    this.broker.isStopping = true
    this.flow.close()
    this.isListening = false
    this.replication.beginStop()
    await this.sessions.close()
    await this.broker.close()
    await this.replication.stop(false)
    this.#exit()
  }
}
