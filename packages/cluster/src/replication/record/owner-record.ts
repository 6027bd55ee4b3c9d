// Owner records start and end a term. Their body is JSON.

import * as json from '../../json-codec.ts'
import { HISTORY, type History } from './history.ts'

/**
 * Incremented when a version may write something that older ones cannot read. An nsqd claims only streams whose format it knows.
 */
export const FORMAT = 2

/** A node whose owner records state this number or a higher one is new enough for this node's cluster. See `JoinCheck`. */
export const PEER_PROTOCOL = 1

/** The highest reserved epoch of each node id. That node's new topics start after it. */
export type Epochs = Readonly<Record<string, number>>

/** A record's number for each name of a stream. */
type RecordsByStream = Readonly<Record<string, number>>

/** Identifies the owner of a stream. */
export interface OwnerRecord {
  /** A random id of the owner's data path. */
  readonly key: string
  /** The owner's name in logs: its TCP address. */
  readonly node: string
  readonly nodeId: number
  readonly tcp: string
  readonly http: string
  readonly version: string
  readonly format: number
  /** The owner's {@link PEER_PROTOCOL}. Without it, only the owner's announcements show its release. */
  readonly peerProtocol?: number | undefined
  readonly epochs: Epochs
  /**
   * Streams whose messages another node has delivered or moved, and that it has deleted. Without this list, a returning node would assume that its stream was
   * deleted by mistake, and deliver everything again.
   */
  readonly settled: readonly string[]
  /**
   * For this stream and the settled ones: the last record that their next owners received without a gap. NATS may have lost later ones,
   * for example when it was restored from a backup.
   */
  readonly adoptedUpTo: RecordsByStream
  /** For the same streams: the record from which `--replicated-topics` last differed, which may have removed topics. */
  readonly reselectedAt: RecordsByStream
  /** The owner's `Presence.id`. Without it, only the stream's growth shows whether the owner is running. */
  readonly process?: string | undefined
  /** The revision of the catalog that the owner has applied. Absent if the owner follows no catalog. */
  readonly catalog?: number | undefined
  /** For a shard: the terms before this one. Absent if they are unknown. */
  readonly history?: History | undefined
  /** For a node's stream that another node has claimed: the HTTP address of the node that created it. */
  readonly from?: string
  /** Set by a graceful shutdown, and while large logs are opened: how long other nodes must wait before claiming the stream. 0 after a drain. */
  readonly waitMs?: number | undefined
  /** Set by a graceful shutdown, unless they are many: the unpartitioned topics that have had messages in the stream. */
  readonly usedTopics?: readonly string[] | undefined
  /** The stream is retired: it has unreadable records, and stays in NATS until an operator deletes it. */
  readonly isRetired?: boolean
}

/** An empty one is not stored. */
const RECORDS_BY_STREAM: json.Codec<RecordsByStream> = {
  ...json.withFallback(json.numbersByKey, {}),
  encode: (records) => (Object.keys(records).length === 0 ? undefined : records),
}

/**
 * Only `format` and `epochs` are required. A record in a newer format must still be recognized, or its stream would appear to have
 * no owner.
 */
const OWNER_RECORD = json.object<OwnerRecord>({
  key: ['key', json.withFallback(json.string, '')],
  nodeId: ['nodeId', json.withFallback(json.number, -1)],
  node: ['node', json.withFallback(json.string, '')],
  tcp: ['tcp', json.withFallback(json.string, '')],
  http: ['http', json.withFallback(json.string, '')],
  version: ['version', json.withFallback(json.string, '')],
  process: ['process', json.withFallback(json.optional(json.string), undefined)],
  catalog: ['catalog', json.withFallback(json.optional(json.number), undefined)],
  format: ['format', json.number],
  peerProtocol: ['peerProtocol', json.withFallback(json.optional(json.number), undefined)],
  epochs: ['epochs', json.numbersByKey],
  settled: ['settled', json.withFallback(json.array(json.string), [])],
  adoptedUpTo: ['adoptedUpTo', RECORDS_BY_STREAM],
  reselectedAt: ['reselectedAt', RECORDS_BY_STREAM],
  history: ['history', json.withFallback(json.optional(HISTORY), undefined)],
  from: ['from', json.withFallback(json.optional(json.string), undefined)],
  waitMs: ['waitMs', json.withFallback(json.optional(json.number), undefined)],
  usedTopics: ['usedTopics', json.withFallback(json.optional(json.array(json.string)), undefined)],
  isRetired: ['isRetired', json.withFallback(json.optional(json.boolean), undefined)],
})

export function encodeOwnerRecord(ownerRecord: OwnerRecord): Buffer {
  return json.toBytes(OWNER_RECORD, ownerRecord)
}

/** Undefined if the body is not an owner record. */
export function decodeOwnerRecord(body: Buffer): OwnerRecord | undefined {
  return json.tryParse(OWNER_RECORD, body)
}

/** How many settled streams are remembered. */
const MAX_SETTLED = 1_000

/** The fields of an owner record that must outlast the deletion of a node's stream. */
export type InheritedState = Pick<
  OwnerRecord,
  'epochs' | 'settled' | 'adoptedUpTo' | 'reselectedAt'
>

export const NO_INHERITED_STATE: InheritedState = {
  epochs: {},
  settled: [],
  adoptedUpTo: {},
  reselectedAt: {},
}

export function mergeInheritedStates(...all: readonly InheritedState[]): InheritedState {
  const settled = [...new Set(all.flatMap((inherited) => inherited.settled))].slice(-MAX_SETTLED)
  const adoptedUpTo: Record<string, number> = {}
  const reselectedAt: Record<string, number> = {}
  for (const streamName of settled) {
    const first = Math.max(...all.map((inherited) => inherited.reselectedAt[streamName] ?? 0))
    if (first > 0) reselectedAt[streamName] = first
    const last = Math.min(...all.map((inherited) => inherited.adoptedUpTo[streamName] ?? Infinity))
    if (last < Infinity) adoptedUpTo[streamName] = last
  }
  return {
    epochs: mergeEpochs(...all.map(({ epochs }) => epochs)),
    settled,
    adoptedUpTo,
    reselectedAt,
  }
}

/** Whether an owner record shows that a stream no longer had everything that it held at record `last`. */
export function hasLostSince(
  { adoptedUpTo, reselectedAt }: InheritedState,
  streamName: string,
  last: number,
): boolean {
  return (adoptedUpTo[streamName] ?? Infinity) < last || (reselectedAt[streamName] ?? 0) > last
}

/** Whether the next owner found a stream without gaps that ended before `record`. */
export function wasClaimedBefore(
  { adoptedUpTo }: InheritedState,
  streamName: string,
  record: number,
): boolean {
  const last = adoptedUpTo[streamName] ?? 0
  return last > 0 && last < record
}

/** Records that the next owner received a stream only up to record `last`. */
export function withClaim(owner: OwnerRecord, streamName: string, last: number): OwnerRecord {
  const upTo = Math.min(last, owner.adoptedUpTo[streamName] ?? Infinity)
  return { ...owner, adoptedUpTo: { ...owner.adoptedUpTo, [streamName]: upTo } }
}

/** The higher reservation of each node. */
function mergeEpochs(...all: readonly Epochs[]): Epochs {
  const merged: Record<string, number> = {}
  for (const epochs of all) {
    for (const [nodeId, epoch] of Object.entries(epochs)) {
      merged[nodeId] = Math.max(merged[nodeId] ?? 0, epoch)
    }
  }
  return merged
}
