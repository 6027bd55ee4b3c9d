// What replication and partitioned topics need of NATS. Tests substitute a simulated cluster.

import type { StreamInfo } from '@nats-io/jetstream'
import type { NatsConnection } from '@nats-io/transport-node'
import type { Clock } from '@tsq/broker'
import type { NatsSnapshot } from '@tsq/admin/stats'

import type { Probations } from '../detection/trust.ts'
import type { NatsAddress } from './nats/nats-server.ts'
import type { Volume } from './nats/space/server-space.ts'
import type { ReplicaStreams } from './stream/replica-streams.ts'
import type { StreamList } from './nats/stream-list.ts'

/** A connection to the servers that keep the streams. */
export interface Cluster {
  readonly replicaStreams: ReplicaStreams
  /** For the catalog and partitioned topics. */
  readonly transport?: ClusterTransport
  readonly maxRecordBytes: number
  /** Whether every server syncs before it acknowledges; undefined if that could not be checked. */
  readonly isSynced: boolean | undefined
  /** NATS's reason for the last failed request; empty if the last request succeeded. */
  readonly error: string
  /** Turns on `ReplicaStreams.reserveStorage` and `ReplicaStreams.fullBecause`, until `close`. */
  enableReserve?(clock: Clock, nodeId: number, disks?: LocalDisks, makeRoom?: () => void): void
  /** Checks the servers from `start` until `close`. */
  readonly health?: { readonly snapshot: NatsSnapshot; start(clock: Clock): void }
  readonly access?: NatsAccess
  close(): Promise<void>
}

/** The servers themselves, for testing each of them. */
export interface NatsAccess {
  readonly servers: readonly NatsAddress[]
  /** Opens a further connection, which the caller must close. */
  dial(address: NatsAddress, signal: AbortSignal): Promise<NatsConnection>
  /** A subject that nodes may use. */
  subjectOf(name: string): string
  infoOf(streamName: string): Promise<StreamInfo>
  /** All streams of this cluster, in one list for each kind. */
  listStreams(): Promise<readonly StreamList[]>
  /** The monitored servers that do not say that they are current. */
  unreadyServers(): Promise<readonly string[]>
  /** The server that led a stream of this node when that was last listed with a leader. */
  lastLeaderOf(streamName: string): string | undefined
  /** The servers that this node does not trust again yet. */
  probations(): Probations
}

/** This machine's disks, which a NATS server may use too. */
export interface LocalDisks {
  /** Undefined if this machine has no such folder. */
  volumeOf(folder: string): Volume | undefined
  /** Sets how much of the data path's volume is reserved for NATS. */
  leaveFree(bytes: number): void
}

export interface ClusterTransport {
  /** The shards' replica streams, named by their numbers. */
  readonly shards: ReplicaStreams
  readonly catalog: CatalogStore
  /** Apart from the catalog of topics, so that older versions never read them. */
  readonly schedules: CatalogStore
  readonly bus: Bus
}

export interface StoredValue {
  /** Rises with every write to the store. */
  readonly revision: number
  readonly value: Buffer
}

/** Keeps the last value of each key. Every call throws without a response. */
export interface CatalogStore {
  /** The value with the lowest revision from this one on; undefined if there is none. */
  firstFrom(revision: number): Promise<StoredValue | undefined>
  /**
   * Compare-and-set. Creates the store if necessary.
   *
   * @param revision that the key must have; 0 for a new key.
   * @returns the new revision, or undefined if the key has another one.
   */
  put(key: string, value: Buffer, revision: number): Promise<number | undefined>
}

/** The request certainly had no effect, so it may be sent again. */
export class NotDelivered extends Error {
  override readonly name = 'NotDelivered'
}

export type BusHandler = (body: Buffer, respond: (body: Uint8Array) => void) => void

/** Messages between the nodes of one cluster, delivered at most once. */
export interface Bus {
  readonly maxBodyBytes: number
  publish(subject: string, body: Uint8Array): void
  /** Lasts across reconnects. */
  subscribe(subject: string, handler: BusHandler): void
  /** @throws {NotDelivered}, or another error if the outcome is unknown. */
  request(subject: string, body: Uint8Array, timeoutMs: number): Promise<Buffer>
}
