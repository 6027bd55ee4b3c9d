/** How many NATS servers hold each stream. */
export const REPLICAS = 3

/** The stream has been deleted. */
export class StreamGone extends Error {
  override readonly name = 'StreamGone'
}

/** A stream of that name was created with another key. */
export class StreamExists extends Error {
  override readonly name = 'StreamExists'
}

/** NATS has answered that it cannot create a stream. */
export class StreamRefused extends Error {
  override readonly name = 'StreamRefused'
}

/**
 * NATS has found no three servers for a new stream, although it may have a quorum. It counts a server that is down only if its
 * meta leader has heard from that server since the leader's own start.
 *
 * @param reason in NATS's words.
 */
export function lackOfServers(reason: string, options?: ErrorOptions): StreamRefused {
  const text = `NATS: ${reason}: three NATS servers with JetStream must be up and form a cluster`
  return new StreamRefused(text, options)
}

/** What a listing reports about a stream. */
export interface StreamView {
  readonly streamName: string
  /** The node that created it. */
  readonly nodeId: number
  /** The id of the data path that created it. */
  readonly key: string
  /** Differs after the stream was restored from a snapshot, which keeps the key. Undefined if NATS does not tell. */
  readonly instance?: string | undefined
  /** The numbers of its first and last record. Without any, `last` is `first - 1`. */
  readonly first: number
  readonly last: number
  readonly bytes: number
  /** Whether no record between `first` and `last` is missing. */
  readonly isContiguous: boolean
  /** Whether NATS has a leader for it. Otherwise `last` is not up to date. */
  readonly hasLeader: boolean
}

export interface StoredRecord {
  readonly number: number
  readonly record: Buffer
}

/** The newest records that some replica has. */
export interface Peeked {
  readonly last: StoredRecord | undefined
  readonly lastOwner: StoredRecord | undefined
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

/** What a writer needs of a replica stream. */
export interface RecordStream {
  /**
   * Appends a record only if `last` is the stream's last record. Returns its number, or undefined on a conflict.
   *
   * @throws if there is no response. The record may have been stored, or may be stored later.
   */
  append(record: Uint8Array, last: number): Promise<number | undefined>
  /**
   * The first record at or after `number`; undefined if there is none yet. Any records skipped have been purged.
   *
   * @throws {StreamGone}, or if there is no response.
   */
  firstFrom(number: number): Promise<StoredRecord | undefined>
  /** Tries another server. */
  reconnect(): void
  /**
   * Asks the stream's NATS leader to hand over to another server, unless the streams of other servers
   * stall too, or an earlier request may still be queued. The outcome is unknown.
   */
  replaceLeader?(): void
}

/** The streams of a JetStream cluster. Tests substitute an in-memory one. Every call throws if there is no response. */
export interface ReplicaStreams {
  readonly presence: Presence
  /** Defined while NATS has no room for messages. Other records may still fit. */
  fullBecause?(streamName: string, isDeadLetter?: boolean): string | undefined
  /** Its `refusal` is defined while a NATS server is known not to sync. */
  readonly checks?: { readonly refusal: string | undefined } | undefined
  /** The free space of the fullest NATS server, as far as it is known. */
  readonly space?:
    | { readonly freeBytes: number; readonly spareBytes?: number; readonly isLow: boolean }
    | undefined
  /** What backlogs may still use of a stream's own `max_bytes`. Known only for the streams that this node writes. */
  spareBytesIn?(streamName: string): number
  /** NATS's reason for rejecting the last record; empty if it was accepted. */
  readonly error?: string
  /** As of the last `list`; undefined if that did not show the stream. */
  replicasOf?(streamName: string): Replicas | undefined
  /** Keeps room below the stream's size limit for the records that precede a purge. */
  reserveStorage?(streamName: string): void
  list(): Promise<StreamView[]>
  /** One stream, without waiting for the elections of others. @throws {StreamGone}, or while it has no leader. */
  describe(streamName: string): Promise<StreamView>
  /** Creates an empty stream. Succeeds if it exists with the same key. @throws {StreamExists}, {StreamRefused} */
  create(streamName: string, nodeId: number, key: string): Promise<void>
  /** Does nothing if the stream does not exist. */
  delete(streamName: string): Promise<void>
  /** Removes the records with numbers below `number`. */
  purge(streamName: string, number: number): Promise<void>
  /** Where the records of a stream are written. */
  stream(streamName: string): RecordStream
  /** The latest owner record; undefined if there is none. @throws {StreamGone} */
  lastOwner(streamName: string): Promise<StoredRecord | undefined>
  /**
   * Works while the stream's NATS leader does not respond. Any replica may answer, so the result may be outdated.
   *
   * @param only with this, `last` means nothing. That record may be large.
   */
  peek(streamName: string, only?: 'owner'): Promise<Peeked>
  /**
   * Records from `from` on, ascending, up to 16 MiB or so at a time. Any replica may answer, so the newest may be missing, and
   * so may those that its disk has damaged.
   *
   * @throws {StreamGone}
   */
  read(streamName: string, from: number): Promise<StoredRecord[]>
  /**
   * One record, intact, from whichever replica has it.
   *
   * @throws {StreamGone}, or while the available replicas lack it and another one is unavailable.
   */
  recover(streamName: string, number: number): Promise<StoredRecord | Gap>
}

/** The file that marks a stream's local copy as kept for an operator. */
export const STRANDED_MARK = '.stranded'
