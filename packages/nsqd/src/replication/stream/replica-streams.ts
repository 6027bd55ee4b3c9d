import type { RecordStream } from './chain.ts'

/** How many NATS servers hold each stream. */
export const REPLICAS = 3

/** There is no such stream: somebody has deleted it. */
export class StreamGone extends Error {
  override readonly name = 'StreamGone'
}

/** What can be seen of a stream without reading it. */
export interface StreamView {
  readonly home: string
  /** The node that made it. */
  readonly nodeId: number
  /** The data path that made it. */
  readonly key: string
  /** The numbers of its first and last record. Without any, `last` is `first - 1`. */
  readonly first: number
  readonly last: number
  readonly bytes: number
  /** Whether all records between the first and the last are there. */
  readonly isWhole: boolean
  /** Whether somebody leads its stream, so that `last` is up to date. */
  readonly isLed: boolean
}

export interface StoredRecord {
  readonly number: number
  readonly record: Buffer
}

/** Records that no replica has, from the requested one up to `end`, exclusive. */
export interface Gap {
  readonly cause: 'purged' | 'lost'
  /** Infinity if there is no later record. */
  readonly end: number
}

/** The NATS servers that hold a stream. */
export interface Replicas {
  /** How many of the three can acknowledge a write. Two are needed. */
  readonly available: number
  /** The names of the others, where NATS still knows them. */
  readonly unavailable: readonly string[]
}

/** Detects at once that a process is gone, so that a restart need not wait for missing heartbeats. */
export interface Presence {
  /** Identifies this process while it is connected. Undefined if others cannot check that. */
  readonly id: string | undefined
  /** False for this process itself, and if NATS has no connection to that one. */
  mayBeConnected(id: string): Promise<boolean>
}

/** All streams, as a JetStream cluster keeps them. Tests put a small one in memory in its place. Every call throws without an answer. */
export interface ReplicaStreams {
  readonly presence: Presence
  /** Defined while NATS has no room for messages. Other records may still fit. */
  fullBecause?(home: string): string | undefined
  /** Why the last record was not taken, in NATS's words; empty if it was. */
  readonly error?: string
  /** As of the last `list`; undefined if that did not show the stream. */
  replicasOf?(home: string): Replicas | undefined
  /** Sets storage aside for the records that precede a purge of this node's own stream, or of a shard's. */
  reserveStorage?(home: string): void
  list(): Promise<StreamView[]>
  /** Creates a stream without records. One that is there already, made with the same key, is fine. */
  create(home: string, nodeId: number, key: string): Promise<void>
  /** Does nothing where there is no such stream. */
  delete(home: string): Promise<void>
  /** Removes the records with numbers below `number`. */
  purge(home: string, number: number): Promise<void>
  /** Where the records of a stream are written. */
  stream(home: string): RecordStream
  /** The last record with which a term begins or ends; undefined where there is none. @throws {StreamGone} */
  lastOwner(home: string): Promise<StoredRecord | undefined>
  /**
   * Records from `from` on, ascending, up to 16 MiB or so at a time. Any replica may answer, so the newest may be missing, and
   * so may those that its disk has damaged.
   *
   * @throws {StreamGone}
   */
  read(home: string, from: number): Promise<StoredRecord[]>
  /**
   * One record, intact, from whichever replica has it.
   *
   * @throws {StreamGone}, or while the available replicas lack it and another one is unavailable.
   */
  recover(home: string, number: number): Promise<StoredRecord | Gap>
}
