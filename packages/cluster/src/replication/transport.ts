// What replication and partitioned topics need of NATS. Tests substitute a simulated cluster.

import type { ReplicaStreams } from './stream/replica-streams.ts'

export interface Volume {
  readonly freeBytes: number
  readonly totalBytes: number
  /** Whether it also holds nsqd's data path. */
  readonly isShared: boolean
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
  /** Apart from the catalog of topics, whose readers take every key for a topic. */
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
  /** Creates the store, unless the last read has found it. @throws {StartupError} if the account forbids that. */
  create?(): Promise<void>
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
