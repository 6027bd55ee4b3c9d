// The replication state behind `/stats` and `/metrics`.

import type { TopicPart } from '@tsq/broker'
import type { Diagnosis, NatsSnapshot, ReplicationSnapshot } from '@tsq/admin/stats'

import type { ReplicationMetrics, ReplicationTotals } from './metrics.ts'
import { REPLICAS, type Replicas } from './stream/replica-streams.ts'

const MAX_UNMOVED = 20
const MAX_ABSENT = 100

/**
 * The state of the node's replication.
 * - `connecting`: not opened since the start.
 * - `stating`: writable, and the initial sync is still copying older messages.
 * - `open`: writable and fully synced.
 * - `no quorum`: acknowledgements are overdue, so publishes wait or are refused.
 * - `full`: NATS is out of storage.
 */
export type StreamState = 'connecting' | 'stating' | 'open' | 'no quorum' | 'full'

/** Read on every stats request, so all getters must be cheap. */
export interface ReplicationView {
  /** The name of the stream that 0.9.0 has left this node, which `/stats` calls `home`. */
  readonly streamName: string | undefined
  readonly state: StreamState
  /** NATS's reason for not acknowledging records, if it gave one; otherwise empty. */
  readonly error: string
  readonly term: number
  /** Whether every NATS server syncs before it acknowledges; undefined if that could not be checked. */
  readonly isSynced: boolean | undefined
  /** The replicas of the stream that has the fewest; undefined while NATS does not report them. */
  readonly replicas?: Replicas | undefined
  /** Undefined until a NATS server has been connected. */
  readonly nats?: NatsSnapshot | undefined
  /** Undefined unless the node has a problem. Reading it starts the tests for a later request. */
  readonly diagnosis?: Diagnosis | undefined
  /** The size of the streams that this node writes. */
  readonly streamBytes: number
  /** Written here and not acknowledged yet. */
  readonly waitingBytes: number
  /** Acknowledged messages that exist only on this node's disk, because they were published before the topic was replicated. */
  readonly unreplicatedBytes: number
  /** How long ago the quorum acknowledged a record; undefined before the first one. */
  readonly sinceOkMs: number | undefined
  /** The streams of other nodes that this node is restoring, or moving into shards. */
  readonly adopted: readonly AdoptedStream[]
  /** Streams without heartbeats that no node has claimed yet, as this node sees them. */
  readonly silent: readonly SilentStream[]
  readonly unmoved?: readonly UnmovedTopic[]
  readonly totals: ReplicationTotals
  readonly cluster?: ClusterView
  /** The patterns of `--replicated-topics`. */
  readonly topicPatterns?: string
  isReplicated(topic: string): boolean
}

/** A topic that has no home yet, or has messages outside the shards, after an attempt has failed. */
export interface UnmovedTopic {
  readonly topic: string
  readonly reason: string
  /** How long it has been due. */
  readonly ms: number
  /** Whether this node refuses its publishes meanwhile. */
  readonly isRefusing: boolean
}

export interface KnownOwner {
  readonly streamName: string
  /** The HTTP address of the node that last owned the stream. */
  readonly address: string
}

/** This node's place in the cluster, and what it has seen NATS lose. */
export interface ClusterView {
  readonly address: string
  /** The other nodes that run, or have a stream. */
  readonly peers: readonly (Pick<KnownOwner, 'address'> & Partial<KnownOwner>)[]
  /** The nodes that have fallen silent without a drain, the latest first. */
  readonly absentPeers: readonly { readonly address: string; readonly ageMs: number }[]
  /** The addresses of the running nodes of 0.9.0. */
  readonly olderPeers: readonly string[]
  /** The size of the stream that 0.9.0 has left this node. */
  readonly ownStreamBytes: number | undefined
  readonly isStandingDown: boolean
  readonly shards: NonNullable<ReplicationSnapshot['shards']>
  /** Why it could not restore a shard that has no leader. */
  readonly shardError: string | undefined
  /** Undefined if the system does not report it. */
  readonly adoptionRoomBytes: number | undefined
  readonly unfollowedShardBytes: readonly number[]
  readonly deliveredCopies: ReplicationMetrics['deliveredCopies']
  readonly losses: ReplicationMetrics['losses']
  readonly strandedFolders: readonly string[]
  readonly unverifiedFolders: readonly string[]
}

/** The stream of a node that is gone, which this node has claimed. */
export interface AdoptedStream {
  readonly streamName: string
  /** The dead node's `broadcast-address:http-port`, which is how nsqadmin identifies nodes. */
  readonly from: string
  /** Being restored to this disk, or being moved from there into shards. */
  readonly state: 'reading' | 'served'
  /** The backlog at the time of the claim; undefined until the stream is restored. */
  readonly messageCount: number | undefined
  /** The remaining backlog: see {@link messagesLeft}. */
  readonly depth: number | undefined
  readonly bytes: number
  readonly readBytes: number
  /** Whether the stream's node has left by a complete drain. */
  readonly isDrained?: boolean | undefined
}

export interface SilentStream {
  readonly streamName: string
  readonly from: string
  readonly bytes: number
  /**
   * Why this node has not claimed it.
   * - `quiet`: the owner may only be slow.
   * - `due`: the claim is about to start.
   * - `stopped`: the owner shut down gracefully and may return.
   * - `no room`: it does not fit on the local disk.
   * - `needs a newer tsq`: its format is unknown.
   * - `damaged`: its readable messages have moved, and it is kept because it has lost records.
   */
  readonly why: 'quiet' | 'due' | 'stopped' | 'no room' | 'needs a newer tsq' | 'damaged'
  /** The time from the last poll to the claim, unless the owner returns. Undefined if this node cannot restore it. */
  readonly dueMs: number | undefined
  /** Whether the stream's node has left by a complete drain. */
  readonly isDrained?: boolean | undefined
}

/** The backlog of a restored stream: the sum, over its topics, of what the slowest channel has not finished. */
export function messagesLeft(topics: Iterable<TopicPart>): number {
  let left = 0
  for (const topic of topics) {
    let max = topic.stats().depth
    for (const channel of topic.channels.values()) {
      const { depth, inFlightCount, deferredCount } = channel.depth.stats()
      max = Math.max(max, depth + inFlightCount + deferredCount)
    }
    left += max
  }
  return left
}

/** `replication` in `/stats?format=json`. */
export function replicationSnapshot(view: ReplicationView): ReplicationSnapshot {
  const { nats, diagnosis, topicPatterns = '*', unmoved = [] } = view
  return {
    home: view.streamName ?? null,
    state: view.state,
    error: view.error,
    term: view.term,
    synced: view.isSynced ?? null,
    bytes: view.streamBytes,
    waiting_bytes: view.waitingBytes,
    without_copy_bytes: view.unreplicatedBytes,
    last_ok_ms: view.sinceOkMs ?? null,
    available_replicas: view.replicas?.available ?? null,
    unavailable_servers: view.replicas?.unavailable ?? [],
    adopted: view.adopted.map(
      ({ streamName, from, state, messageCount, depth, bytes, readBytes, isDrained }) => ({
        home: streamName,
        from,
        state,
        message_count: messageCount ?? null,
        depth: depth ?? null,
        bytes,
        read_bytes: readBytes,
        ...(isDrained === true && { drained: true }),
      }),
    ),
    silent: view.silent.map(({ streamName, from, bytes, why, dueMs, isDrained }) => ({
      home: streamName,
      from,
      bytes,
      why,
      due_ms: dueMs ?? null,
      ...(isDrained === true && { drained: true }),
    })),
    ...(unmoved.length > 0 && {
      unmoved_count: unmoved.length,
      unmoved: unmoved.slice(0, MAX_UNMOVED).map(({ topic, reason, ms, isRefusing }) => ({
        topic,
        reason,
        age_ms: Math.round(ms),
        refusing: isRefusing,
      })),
    }),
    ...(topicPatterns !== '*' && { replicated_topics: topicPatterns }),
    ...(nats && { nats }),
    ...(diagnosis && { diagnosis }),
    ...(view.cluster && clusterSnapshot(view.cluster)),
  }
}

function clusterSnapshot(view: ClusterView): Partial<ReplicationSnapshot> {
  const { address, peers, isStandingDown, shardError, losses, strandedFolders } = view
  const { adoptionRoomBytes: roomBytes = Infinity, unfollowedShardBytes, deliveredCopies } = view
  return {
    address,
    peers: peers.map((peer) => ({ address: peer.address, home: peer.streamName ?? '' })),
    absent_peers: view.absentPeers
      .slice(0, MAX_ABSENT)
      .map((peer) => ({ address: peer.address, age_ms: Math.round(peer.ageMs) })),
    older_peers: view.olderPeers,
    ...(view.ownStreamBytes !== undefined && { own_stream_bytes: view.ownStreamBytes }),
    shards: view.shards,
    ...(Number.isFinite(roomBytes) && { adoption_room_bytes: Math.max(Math.floor(roomBytes), 0) }),
    ...(unfollowedShardBytes.length > 0 && { unfollowed_shard_bytes: unfollowedShardBytes }),
    ...(deliveredCopies.length > 0 && {
      delivered_copies: deliveredCopies.map(({ stream, ageMs }) => ({
        stream,
        age_ms: Math.round(ageMs),
      })),
    }),
    ...(isStandingDown && { standing_down: true }),
    ...(shardError !== undefined && { shard_error: shardError }),
    ...(losses.length > 0 && {
      losses: losses.map(
        ({ what, ageMs, isRecovered = false, isOfCatalog, isRestored, stream }) => ({
          what,
          age_ms: Math.round(ageMs),
          recovered: isRecovered,
          ...(stream !== undefined && { stream }),
          ...(isOfCatalog === true && { catalog: true }),
          ...(isRestored === true && { restored: true }),
        }),
      ),
    }),
    ...(strandedFolders.length > 0 && { stranded_copies: strandedFolders }),
    ...(view.unverifiedFolders.length > 0 && { unverified_copies: view.unverifiedFolders }),
  }
}

/** The lines about replication in the text form of `/stats`. */
export function replicationLines(replication: ReplicationSnapshot): string[] {
  const { home, state, error, term, last_ok_ms: lastOkMs } = replication
  return [
    'Replication:',
    [
      `   [${(home ?? 'shards').padEnd(15)}]`,
      `state: ${state}${error === '' ? '' : ` (${error})`}`,
      `term: ${term}`,
      `waiting: ${replication.waiting_bytes}`,
      `without copy: ${replication.without_copy_bytes}`,
      `last ok: ${lastOkMs === null ? 'never' : `${Math.round(lastOkMs)}ms ago`}`,
    ].join(' '),
    ...replicaLines(replication),
    ...replication.adopted.map((one) =>
      [
        `   adopted [${one.home.padEnd(15)}]`,
        `from: ${one.from}`,
        `state: ${one.state}`,
        one.depth === null ? `read: ${one.read_bytes} of ${one.bytes}` : `depth: ${one.depth}`,
      ].join(' '),
    ),
    ...replication.silent.map(
      ({ home: name, from, bytes, why }) =>
        `   silent  [${name.padEnd(15)}] from: ${from} bytes: ${bytes} not taken: ${why}`,
    ),
  ]
}

function replicaLines(replication: ReplicationSnapshot): string[] {
  const { available_replicas: available, unavailable_servers: names } = replication
  if (available === null || available >= REPLICAS) return []
  return [`   replicas: ${available} of ${REPLICAS} unavailable: ${names.join(' ') || 'unknown'}`]
}
