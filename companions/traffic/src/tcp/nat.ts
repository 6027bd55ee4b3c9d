// Recognises a connection that is captured on both sides of a NAT. Translation changes addresses and ports, but not
// sequence numbers, which both ends choose at random.

import type { HalfStream } from './half-stream.ts'
import { portOf } from './classifier.ts'
import type { Fingerprint } from './fingerprint.ts'
import type { Side, TrackedConnection } from './tracked-connection.ts'

/** How many of the most recently active connections are compared. Clocks of several files differ, so they need more. */
const CANDIDATES = 256
const CANDIDATES_OF_SEVERAL_FILES = 4_096
const MAX_ALIASES = 4
/** How far apart two views of a stream may be. The same client port is further evidence, and allows more. */
const NEAR_BYTES = 64 << 10
const FAR_BYTES = 16 << 20
/** About an hour of the usual timestamp clock. */
const MAX_CLOCK_TICKS = 1 << 22

/** The first segment with addresses that are not known yet. */
export interface FirstSegment {
  readonly key: Buffer
  /** The sequence number of its first payload byte. */
  readonly sequence: number
  /** Undefined without the ACK flag. */
  readonly acknowledged: number | undefined
  readonly isSyn: boolean
  readonly fingerprint: Fingerprint
  /** Which of several captures it is from. */
  readonly part: number
}

export interface Original {
  readonly connection: TrackedConnection
  /** The side that sent the segment. */
  readonly side: Side
}

/** Returns the connection that the segment belongs to under other addresses, if there is one. */
export function findOriginal(
  newest: TrackedConnection | undefined,
  segment: FirstSegment,
  hasSeveralFiles: boolean,
): Original | undefined {
  let left = hasSeveralFiles ? CANDIDATES_OF_SEVERAL_FILES : CANDIDATES
  for (let connection = newest; connection !== undefined && left > 0; left--) {
    if (isSame(connection, 0, segment)) return { connection, side: 0 }
    if (isSame(connection, 1, segment)) return { connection, side: 1 }
    connection = connection.older
  }
  return undefined
}

function isSame(connection: TrackedConnection, side: Side, segment: FirstSegment): boolean {
  const { sequence, acknowledged, isSyn, key } = segment
  const half = connection.halves[side]
  const other = connection.halves[side === 0 ? 1 : 0]
  if (isSyn ? half.first !== (sequence | 0) : distance(half, sequence) > FAR_BYTES) return false
  if (!half.isStarted || connection.isIgnored) return false
  if (!isSyn && (acknowledged === undefined || !other.isStarted)) return false
  if (connection.aliases.length === MAX_ALIASES) return false
  // Within one capture, the copy of a packet follows it at once.
  if (half.isEnded && other.isEnded && connection.part === segment.part) return false
  const client = clientSideOf(connection)
  const clientInSegment = client === side ? 0 : 1
  const isSamePort = portOf(connection.key, client) === portOf(key, clientInSegment)
  // Some stacks and traffic generators use the same sequence numbers for every client.
  const isSameClient = isSamePort && isSameHost(connection.key, client, key, clientInSegment)
  if (!isSameClient && !hasSameSender(connection.fingerprint, side, segment.fingerprint))
    return false
  if (isSyn) return true
  const limit = isSamePort ? FAR_BYTES : NEAR_BYTES
  return distance(half, sequence) <= limit && distance(other, acknowledged!) <= limit
}

/** @param first of the connection's first packet, which side 0 sent */
function hasSameSender(
  first: Fingerprint,
  side: Side,
  { clocks: [clock], id }: Fingerprint,
): boolean {
  const known = first.clocks[side]
  if (clock !== 0 && known !== 0) return Math.abs((clock - known) | 0) <= MAX_CLOCK_TICKS
  return side === 0 && id !== 0 && id === first.id
}

/** Without other evidence, the client is the side with the higher port. */
function clientSideOf({ opener, nsqd, key }: TrackedConnection): Side {
  if (nsqd !== undefined) return nsqd.side === 0 ? 1 : 0
  return opener ?? (portOf(key, 0) > portOf(key, 1) ? 0 : 1)
}

function distance(half: HalfStream, sequence: number): number {
  return Math.abs(half.positionOf(sequence) - half.position)
}

function isSameHost(a: Buffer, aSide: Side, b: Buffer, bSide: Side): boolean {
  if (a.length !== b.length) return false
  const bytes = (a.length - 4) / 2
  for (let i = 0; i < bytes; i++) if (a[aSide * bytes + i] !== b[bSide * bytes + i]) return false
  return true
}
