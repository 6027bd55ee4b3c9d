// What operators are told of replicated topics. `/stats` and `/metrics` are made from it.

import type { Topic } from '@tsq/broker'
import type { Durations } from '@tsq/daemon'

import type { Coordinator } from '../cluster/coordinator.ts'
import { REPLICAS, type Replicas } from './stream/replica-streams.ts'

/**
 * How the node's own stream is: not reached since the start; written, while older messages still wait for their first copy;
 * written, with nothing behind; not acknowledged for so long that publishes wait or are refused; out of storage.
 */
export type StreamState = 'connecting' | 'stating' | 'open' | 'no quorum' | 'full'

/** Replication as operators see it. Read at every poll, so that nothing of it may take long. */
export interface ReplicationView {
  /** For partitioned topics. */
  readonly coordinator?: Coordinator | undefined
  /** The name of the own stream; undefined until there is one. */
  readonly home: string | undefined
  readonly state: StreamState
  /** Why records are not acknowledged, in NATS' words where it said something; empty while they are. */
  readonly error: string
  readonly term: number
  /** Whether every NATS server syncs what it acknowledges; undefined where nobody could ask them. */
  readonly isSynced: boolean | undefined
  /** Of this node's replica stream; undefined while NATS does not say. */
  readonly replicas?: Replicas | undefined
  /** The size of this node's replica stream. */
  readonly streamBytes: number
  /** Written here and not acknowledged yet. */
  readonly waitingBytes: number
  /** What only this node's disk has, of messages that were answered `OK` all the same: published before there was a stream. */
  readonly withoutCopyBytes: number
  /** How long ago the quorum acknowledged a record; undefined before the first one. */
  readonly sinceOkMs: number | undefined
  /** Those being read or served, and for an hour those that are settled. */
  readonly adopted: readonly AdoptedStream[]
  /** Streams whose owner says nothing and that nobody has taken yet, as this node sees it. */
  readonly silent: readonly SilentStream[]
  readonly totals: ReplicationTotals
  isReplicated(topic: string): boolean
}

/** A stream that this node took from a dead one. */
export interface AdoptedStream {
  readonly home: string
  /** Who owned it last: `broadcast-address:http-port`, by which nsqadmin knows a node. */
  readonly from: string
  /** Being copied to this disk; delivered from there; nothing is left of it. */
  readonly state: 'reading' | 'served' | 'settled'
  /** The messages that it still pending when it was taken; undefined until it is read. */
  readonly messageCount: number | undefined
  /** Those that it still owes: see {@link messagesLeft}. */
  readonly depth: number | undefined
  readonly bytes: number
  readonly readBytes: number
}

export interface SilentStream {
  readonly home: string
  readonly from: string
  readonly bytes: number
  /**
   * Why this node has not taken it: its owner may only be slow; it is about to; its owner stopped in order and may come back; no
   * room on the disk; too new; all that is readable has been delivered, and it is kept because some records are not.
   */
  readonly why: 'quiet' | 'due' | 'stopped' | 'no room' | 'needs a newer tsq' | 'damaged'
  /** When it will, if the owner stays away: so long after the last poll. Undefined if it cannot. */
  readonly dueMs: number | undefined
}

/** Since the start; they only rise. */
export interface ReplicationTotals {
  readonly records: number
  readonly bytes: number
  readonly ackTimes: Durations
  /** Publishes refused because the quorum was missing. */
  readonly refused: number
  readonly copiedForwardBytes: number
  readonly adoptions: number
  /** Records that JetStream acknowledged and no longer has. */
  readonly lostRecords: number
}

/** Messages that an adopted stream still owes: of each topic those that its slowest channel has not finished. */
export function messagesLeft(topics: Iterable<Pick<Topic, 'stats' | 'channels'>>): number {
  let left = 0
  for (const topic of topics) {
    let most = topic.stats().depth
    for (const channel of topic.channels.values()) {
      const { depth, inFlightCount, deferredCount } = channel.stats()
      most = Math.max(most, depth + inFlightCount + deferredCount)
    }
    left += most
  }
  return left
}

/** `replication` in `/stats?format=json`. */
export function replicationSnapshot(view: ReplicationView): ReplicationSnapshot {
  return {
    home: view.home ?? null,
    state: view.state,
    error: view.error,
    term: view.term,
    synced: view.isSynced ?? null,
    bytes: view.streamBytes,
    waiting_bytes: view.waitingBytes,
    without_copy_bytes: view.withoutCopyBytes,
    last_ok_ms: view.sinceOkMs ?? null,
    available_replicas: view.replicas?.available ?? null,
    unavailable_servers: view.replicas?.unavailable ?? [],
    adopted: view.adopted.map(
      ({ home, from, state, messageCount, depth, bytes, readBytes }): AdoptedSnapshot => ({
        home,
        from,
        state,
        message_count: messageCount ?? null,
        depth: depth ?? null,
        bytes,
        read_bytes: readBytes,
      }),
    ),
    silent: view.silent.map(({ home, from, bytes, why, dueMs }) => ({
      home,
      from,
      bytes,
      why,
      due_ms: dueMs ?? null,
    })),
  }
}

export interface ReplicationSnapshot {
  readonly home: string | null
  readonly state: StreamState
  readonly error: string
  readonly term: number
  readonly synced: boolean | null
  readonly bytes: number
  readonly waiting_bytes: number
  readonly without_copy_bytes: number
  readonly last_ok_ms: number | null
  readonly available_replicas: number | null
  readonly unavailable_servers: readonly string[]
  readonly adopted: readonly AdoptedSnapshot[]
  readonly silent: readonly SilentSnapshot[]
}

interface SilentSnapshot extends Omit<SilentStream, 'dueMs'> {
  readonly due_ms: number | null
}

interface AdoptedSnapshot {
  readonly home: string
  readonly from: string
  readonly state: AdoptedStream['state']
  readonly message_count: number | null
  readonly depth: number | null
  readonly bytes: number
  readonly read_bytes: number
}

/** The same in the text form of `/stats`. */
export function replicationLines(replication: ReplicationSnapshot): string[] {
  const { home, state, error, term, last_ok_ms: lastOkMs } = replication
  return [
    'Replication:',
    [
      `   [${(home ?? 'no replica stream yet').padEnd(15)}]`,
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
