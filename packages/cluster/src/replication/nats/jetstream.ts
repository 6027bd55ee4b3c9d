import type { StreamInfo } from '@nats-io/jetstream'
import { type Logger, SILENT_LOGGER } from '@tsq/broker'

import type { Trust } from '../../detection/trust.ts'
import { HANDOVER_REQUEST_MS } from '../../detection/times.ts'
import {
  type Gap,
  type Peeked,
  type ReplicaStreams,
  type StreamView,
  type Presence,
  REPLICAS,
  type Replicas,
  type StoredRecord,
  type RecordStream,
} from '../stream/replica-streams.ts'
import { ENTRY, RECORD_HEADER_BYTES } from '../record/record.ts'
import { codeOf, ERROR, type NatsRequests, parseResponse, reasonOf } from './api.ts'
import { creationError } from './creation-errors.ts'
import { Names } from './names.ts'
import { ReplicaHealth } from './health/replicas.ts'
import { REAL_TIME } from './real-time.ts'
import { type Reserve, StorageFull } from './reserve.ts'
import { LeaderEviction, type Placement } from './servers/leader-eviction.ts'
import { LeaderRotation } from './servers/leader-rotation.ts'
import { SlowLeaders } from './slow-leaders.ts'
import type { SpaceWatch } from './space/space-watch.ts'
import { StreamLimit } from './stream-limit.ts'
import { listStreams, rangeOf } from './stream-list.ts'
import { StreamRecords } from './stream-records.ts'

/** Replica streams on JetStream. A record's number is its stream sequence. */
export class JetStreamReplicas implements ReplicaStreams {
  readonly #nats: NatsRequests
  readonly #now: () => number
  #names: Names
  /** Why the last append failed; empty if it succeeded or only lost a sequence conflict. */
  error = ''
  reserve: Reserve | undefined
  space: SpaceWatch | undefined
  readonly #slowLeaders: SlowLeaders
  readonly #rotation: LeaderRotation
  readonly #eviction: LeaderEviction

  readonly health = new ReplicaHealth()
  checks: { readonly refusal: string | undefined } | undefined
  readonly #maxBytes: number
  readonly #logger: Logger
  /** The size limits of this node's replica stream, or of the shards that this node has led. */
  readonly #limits = new Map<string, StreamLimit>()
  readonly #comparedLimits = new Set<string>()
  #isOfShards = false

  /** @param maxBytes `--replicate-max-bytes` */
  constructor(
    nats: NatsRequests,
    now = () => performance.now(),
    clusterName = '',
    maxBytes = 0,
    logger: Logger = SILENT_LOGGER,
    slowLeaders = new SlowLeaders(),
  ) {
    this.#slowLeaders = slowLeaders
    this.#maxBytes = maxBytes
    this.#logger = logger
    this.#names = new Names(clusterName)
    this.#nats = nats
    this.#now = now
    this.#eviction = new LeaderEviction({
      now,
      trust: this.trust,
      stepDown: (stream, successor) =>
        nats.requestThroughAll?.(...stepDownRequest(stream, successor)),
    })
    this.#rotation = new LeaderRotation({
      clock: { ...REAL_TIME, now },
      trust: this.trust,
      stepDown: async (stream, successor) =>
        hasSteppedDown(await this.#stepDown(stream, successor)),
      describe: (stream) => new StreamRecords(nats, stream).info(),
    })
  }

  /** The streams of the cluster's shards, over the same connection. */
  ofShards(): JetStreamReplicas {
    const shards = new JetStreamReplicas(
      this.#nats,
      this.#now,
      '',
      this.#maxBytes,
      this.#logger,
      this.#slowLeaders,
    )
    shards.#isOfShards = true
    shards.#names = this.#names.ofShards
    return shards
  }

  /** The failures of the NATS servers, which decide how far each server is trusted. */
  get trust(): Trust {
    return this.#slowLeaders.trust
  }

  get presence(): Presence {
    return this.#nats.presence
  }

  fullBecause(streamName: string, isDeadLetter = false): string | undefined {
    const noSpace = isDeadLetter ? this.space?.deadLetterRefusal : this.space?.refusal
    return this.reserve?.refusal ?? noSpace ?? this.#limits.get(streamName)?.refusal
  }

  spareBytesIn(streamName: string): number {
    return this.#limits.get(streamName)?.spareBytes ?? Infinity
  }

  reserveStorage(streamName: string): void {
    if (!this.#isOfShards) this.#limits.clear()
    const name = this.#isOfShards ? `the stream of shard ${streamName}` : 'the replica stream'
    const limit = new StreamLimit(this.#logger, name)
    limit.measured(0, this.#maxBytes)
    this.#limits.set(streamName, limit)
    this.#comparedLimits.delete(streamName)
  }

  replicasOf(streamName: string): Replicas | undefined {
    return this.health.of(streamName)
  }

  /** The stream's last known NATS leader. Known only for the streams that this node writes to. */
  lastLeaderOf(streamName: string): string | undefined {
    return this.#slowLeaders.leaderOf(this.#names.stream(streamName))
  }

  async list(): Promise<StreamView[]> {
    const listed = new Map<string, StreamInfo>()
    try {
      const { led, leaderless } = await listStreams(this.#nats, this.#names.recordSubject('*'))
      const views: StreamView[] = []
      const placements: Placement[] = []
      for (const stream of led) {
        const streamName = this.#names.streamNameOf(stream.config.name)
        if (streamName === undefined) continue
        views.push(viewOf(streamName, stream))
        listed.set(streamName, stream)
        const followers = stream.cluster?.replicas?.map(({ name }) => name) ?? []
        this.#slowLeaders.listed(stream.config.name, stream.cluster?.leader, followers)
        placements.push({ stream: stream.config.name, leader: stream.cluster?.leader, followers })
        this.#measure(streamName, stream)
      }
      this.#rotation.listed(placements, leaderless)
      this.#eviction.listed(placements, leaderless)
      for (const name of leaderless) {
        const streamName = this.#names.streamNameOf(name)
        if (streamName !== undefined) views.push(leaderlessView(streamName))
      }
      this.health.update(
        listed,
        views.filter(({ hasLeader }) => !hasLeader).map(({ streamName }) => streamName),
      )
      return views
    } catch (error) {
      this.health.failed()
      throw error
    }
  }

  async describe(streamName: string): Promise<StreamView> {
    return viewOf(streamName, await this.#records(streamName).info())
  }

  #measure(streamName: string, { config, state }: StreamInfo): void {
    const limit = this.#limits.get(streamName)
    limit?.measured(state.bytes, config.max_bytes)
    if (limit === undefined || this.#comparedLimits.has(streamName)) return
    this.#comparedLimits.add(streamName)
    const wanted = this.#maxBytes === 0 ? Infinity : this.#maxBytes
    const actual = config.max_bytes > 0 ? config.max_bytes : Infinity
    if (wanted > actual) void this.#raiseLimit(config)
    // Never lower the limit, because NATS would enforce a lower limit by deleting the oldest
    // records.
    else if (wanted < actual)
      this.#logger.warn(
        `--replicate-max-bytes is not applied to ${config.name}, since lowering a limit can delete messages; it applies to new streams`,
      )
  }

  async #raiseLimit(config: StreamInfo['config']): Promise<void> {
    const raised = JSON.stringify({ ...config, max_bytes: this.#maxBytes || -1 })
    try {
      parseResponse(await this.#nats.request(`$JS.API.STREAM.UPDATE.${config.name}`, raised))
    } catch (error) {
      this.#logger.error(
        `cannot raise max_bytes of ${config.name}; restart nsqd to retry - ${reasonOf(error)}`,
      )
    }
  }

  async create(streamName: string, nodeId: number, key: string): Promise<void> {
    const name = this.#names.stream(streamName)
    try {
      await this.#nats.streams.add({
        name,
        subjects: [this.#names.recordSubject(streamName), this.#names.ownerSubject(streamName)],
        retention: 'limits',
        discard: 'new',
        storage: 'file',
        num_replicas: REPLICAS,
        allow_direct: true,
        deny_delete: true,
        max_age: 0,
        max_bytes: this.#maxBytes || -1,
        max_msgs: -1,
        max_consumers: -1,
        metadata: { tsq: '1', node_id: String(nodeId), key },
      })
    } catch (error) {
      throw creationError(error)
    }
  }

  async delete(streamName: string): Promise<void> {
    this.reserve?.discard(streamName)
    try {
      await this.#nats.streams.delete(this.#names.stream(streamName))
    } catch (error) {
      if (codeOf(error) !== ERROR.noStream) throw error
    }
  }

  async purge(streamName: string, number: number): Promise<void> {
    // Never send 0, which NATS treats as "purge everything".
    if (number > 0) await this.#nats.streams.purge(this.#names.stream(streamName), { seq: number })
  }

  stream(streamName: string): RecordStream {
    return {
      append: (record, last) => this.#append(streamName, record, last),
      firstFrom: (number) => this.#records(streamName).firstFrom(number),
      reconnect: () => {
        if (this.#slowLeaders.areAllStalled(this.#now()))
          this.#nats.reconnect(this.lastLeaderOf(streamName))
      },
      replaceLeader: () => {
        const stream = this.#names.stream(streamName)
        if (this.#slowLeaders.unanswered(stream, this.#now())) this.#replaceLeader(stream)
      },
    }
  }

  #replaceLeader(stream: string): void {
    this.#slowLeaders.replace(stream, this.#now(), (successor) => this.#stepDown(stream, successor))
  }

  #stepDown(stream: string, preferred: string | undefined): Promise<Buffer> {
    return this.#nats.request(...stepDownRequest(stream, preferred), {}, HANDOVER_REQUEST_MS)
  }

  lastOwner(streamName: string): Promise<StoredRecord | undefined> {
    return this.#records(streamName).lastOn(this.#names.ownerSubject(streamName))
  }

  async peek(streamName: string, only?: 'owner'): Promise<Peeked> {
    const records = this.#records(streamName)
    const [lastOwner, other] = await Promise.all([
      records.peekLastOn(this.#names.ownerSubject(streamName)),
      only === 'owner' ? undefined : records.peekLastOn(this.#names.recordSubject(streamName)),
    ])
    return { lastOwner, last: (other?.number ?? 0) > (lastOwner?.number ?? 0) ? other : lastOwner }
  }

  read(streamName: string, from: number): Promise<StoredRecord[]> {
    return this.#records(streamName).read(from)
  }

  recover(streamName: string, number: number): Promise<StoredRecord | Gap> {
    return this.#records(streamName).recover(number)
  }

  #records(streamName: string): StreamRecords {
    return new StreamRecords(this.#nats, this.#names.stream(streamName))
  }

  async #append(streamName: string, record: Uint8Array, last: number): Promise<number | undefined> {
    const subject = isOfOwner(record)
      ? this.#names.ownerSubject(streamName)
      : this.#names.recordSubject(streamName)
    const stream = this.#names.stream(streamName)
    this.#eviction.check()
    const handover = this.#rotation.handoverOf(stream)
    if (handover !== undefined) await handover
    const startMs = this.#now()
    this.#slowLeaders.writing(stream, startMs)
    const headers = {
      'Nats-Expected-Stream': stream,
      'Nats-Expected-Last-Sequence': String(last),
    }
    let number: number | undefined
    try {
      const response = parseResponse(await this.#nats.request(subject, record, headers))
      number = (response as { readonly seq: number }).seq
      const nowMs = this.#now()
      const isLeaderSlow = this.#slowLeaders.acknowledged(stream, record.length, startMs, nowMs)
      const rotates = this.#rotation.acknowledged(stream, nowMs - startMs)
      if (isLeaderSlow && !rotates) this.#replaceLeader(stream)
      this.#limits.get(streamName)?.appended(record.length)
      this.space?.appended(record.length)
    } catch (error) {
      const code = codeOf(error)
      if (code !== ERROR.wrongLastSequence && code !== ERROR.wrongLastSequenceSoon) {
        this.error = reasonOf(error)
        if (error instanceof StorageFull) this.reserve?.release(streamName, error)
        throw error
      }
    }
    this.error = ''
    return number
  }
}

function stepDownRequest(stream: string, preferred?: string): [subject: string, body: string] {
  const body = preferred === undefined ? '' : JSON.stringify({ placement: { preferred } })
  return [`$JS.API.STREAM.LEADER.STEPDOWN.${stream}`, body]
}

/**
 * Whether the NATS leader has stepped down. False if NATS found no other server of the requested
 * name, which means that the requested server already leads.
 */
function hasSteppedDown(response: Buffer): boolean {
  try {
    parseResponse(response)
    return true
  } catch (error) {
    if (codeOf(error) === ERROR.tooFewServers) return false
    throw error
  }
}

/**
 * Whether this is an owner record. Owner records have their own subject, so that the latest can be
 * looked up directly.
 */
function isOfOwner(record: Uint8Array): boolean {
  const kind = record[RECORD_HEADER_BYTES]
  return kind === ENTRY.owner || kind === ENTRY.stopped
}

function viewOf(streamName: string, { config, state, cluster }: StreamInfo): StreamView {
  const { metadata = {} } = config
  const nodeId = Number(metadata['node_id'])
  return {
    streamName,
    nodeId,
    key: metadata['key'] ?? '',
    instance: cluster?.raft_group,
    ...rangeOf(state),
    bytes: state.bytes,
    hasLeader: true,
  }
}

/**
 * The view of a stream without a NATS leader. Only the stream's name is known, and the name starts
 * with the node id.
 */
function leaderlessView(streamName: string): StreamView {
  const nodeId = Number.parseInt(streamName, 10)
  return {
    streamName,
    nodeId,
    key: '',
    first: 1,
    last: 0,
    bytes: 0,
    isContiguous: true,
    hasLeader: false,
  }
}
