// What our nsqd says in /stats of the copies that its replicated topics have elsewhere.

import { type Json, listIn, numberIn, objectIn, textIn } from './shapes.ts'

/** More homes than this are not shown. */
const MAX_HOMES = 100
const MAX_SERVERS = 5

/** The copy of a node's replicated topics, its "home", and what it took over from dead nodes. */
export interface Replication {
  /** Empty while there is none. */
  readonly home: string
  /** `connecting`, `stating`, `open`, `no quorum`; newer nsqds may have others. */
  readonly state: string
  /** Why nothing is acknowledged; empty while it is. */
  readonly error: string
  /** Whether NATS syncs what it acknowledges; null where nobody knows. */
  readonly synced: boolean | null
  readonly bytes: number
  readonly waiting_bytes: number
  /** Messages that are on this node's disk alone. */
  readonly without_copy_bytes: number
  /** How long ago a copy was acknowledged; null before the first one. */
  readonly last_ok_ms: number | null
  /** How many of three NATS servers can acknowledge a write; null where the node does not know. */
  readonly available_replicas: number | null
  readonly unavailable_servers: readonly string[]
  readonly adopted: readonly AdoptedHome[]
  readonly silent: readonly SilentHome[]
}

export interface AdoptedHome {
  readonly home: string
  /** The dead node: `broadcast_address:http_port`. */
  readonly from: string
  /** `reading`, `served`, `settled` */
  readonly state: string
  /** What was left when it was taken over, and what still is; null until that is read. */
  readonly message_count: number | null
  readonly depth: number | null
  readonly bytes: number
  readonly read_bytes: number
}

/** The copy of a node that is silent, which nobody has taken over yet. */
export interface SilentHome {
  readonly home: string
  readonly from: string
  readonly bytes: number
  /** Why the node that tells of it hasn't: `quiet`, `due`, `stopped`, `no room`, `needs a newer tsq`. */
  readonly why: string
  /** When it will, if the silent one stays away; null if it cannot. */
  readonly due_ms: number | null
}

/** Undefined for an nsqd that does not replicate. @throws {ShapeError} */
export function replicationIn(stats: Json): Replication | undefined {
  const value = stats['replication']
  if (value === undefined || value === null) return undefined
  const json = objectIn(value, 'replication')
  return {
    home: textIn(json, 'home'),
    state: textIn(json, 'state'),
    error: textIn(json, 'error'),
    synced: typeof json['synced'] === 'boolean' ? json['synced'] : null,
    bytes: numberIn(json, 'bytes'),
    waiting_bytes: numberIn(json, 'waiting_bytes'),
    without_copy_bytes: numberIn(json, 'without_copy_bytes'),
    last_ok_ms: numberOrNullIn(json, 'last_ok_ms'),
    available_replicas: numberOrNullIn(json, 'available_replicas'),
    unavailable_servers: listIn(json, 'unavailable_servers')
      .filter((name) => typeof name === 'string')
      .slice(0, MAX_SERVERS),
    adopted: homesIn(json, 'adopted').map((home) => ({
      home: textIn(home, 'home'),
      from: textIn(home, 'from'),
      state: textIn(home, 'state'),
      message_count: numberOrNullIn(home, 'message_count'),
      depth: numberOrNullIn(home, 'depth'),
      bytes: numberIn(home, 'bytes'),
      read_bytes: numberIn(home, 'read_bytes'),
    })),
    silent: homesIn(json, 'silent').map((home) => ({
      home: textIn(home, 'home'),
      from: textIn(home, 'from'),
      bytes: numberIn(home, 'bytes'),
      why: textIn(home, 'why'),
      due_ms: numberOrNullIn(home, 'due_ms'),
    })),
  }
}

function homesIn(json: Json, name: string): Json[] {
  return listIn(json, name)
    .slice(0, MAX_HOMES)
    .map((home) => objectIn(home, 'a home'))
}

function numberOrNullIn(json: Json, name: string): number | null {
  return json[name] === null || json[name] === undefined ? null : numberIn(json, name)
}
