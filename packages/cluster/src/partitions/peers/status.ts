// The format of a node's announcements.

import type { Probation, Probations } from '../../detection/trust.ts'
import * as json from '../../json-codec.ts'

export const STATUS_SUBJECT = 'status'

/**
 * What a node announces about itself. Announcements steer requests and balancing, but decide
 * nothing that safety depends on.
 */
export interface Status {
  /** Random for each process. */
  readonly id: string
  /** The node's HTTP address. */
  readonly address: string
  /** Undefined for a node of 0.9.0. */
  readonly nodeId?: number | undefined
  readonly upMs: number
  /** The time until the node's next announcement. */
  readonly intervalMs: number
  /** The catalog revision up to which the node has read. */
  readonly catalog: number
  /**
   * Whether the node takes on shards. False while the node drains or stops, or has a failing disk.
   */
  readonly isAvailable: boolean
  /** Whether the node is handing a shard over. */
  readonly isMoving: boolean
  readonly shards: readonly ShardStatus[]
  /** When the process started, in Unix ms. */
  readonly startedAt: number
  /**
   * The node's wall clock when it sent this announcement, in Unix ms. Used only to warn of clock
   * differences.
   */
  readonly wallMs: number
  /** The node's `FEATURES`, which may include features that this version does not know. */
  readonly features: readonly string[]
  /** Set if the node uses direct connections. */
  readonly direct?: DirectEndpoint | undefined
  /** The shards that the node follows as a standby. Undefined without `--replicate-standby`. */
  readonly standbys?: readonly StandbyStatus[] | undefined
  /** The node's logs outside the shards that deliver messages of partitioned topics. See `EarlierLogs`. */
  readonly earlierLogs?: readonly number[] | undefined
  /**
   * The ids of the nodes that answer this node's pings late. Undefined if this node does not take
   * part in pings. See `Pace`.
   */
  readonly slowNodes?: readonly string[] | undefined
  /** Set if the node takes on no shards because of a fault, and not at an operator's request. */
  readonly isFailing?: boolean | undefined
  /** Set once the node is being retired. */
  readonly isDraining?: boolean | undefined
  /** Set in the first minute of a process with a new data path, as on a replaced machine. */
  readonly isNew?: boolean | undefined
  /** The nodes that this node has seen fail, and does not trust again yet. See `NodeTrust`. */
  readonly probations?: Probations | undefined
}

const PROBATION_STATUS = json.object<Probation>({
  failures: ['failures', json.number],
  healthyMs: ['healthyMs', json.number],
  leftMs: ['leftMs', json.number],
})

export interface StandbyStatus {
  readonly shard: number
  /** Whether the standby has read the backlog, and now reads only new records. */
  readonly hasCaughtUp: boolean
  /** The time since the standby's last completed read began. */
  readonly lagMs: number
}

const STANDBY_STATUS = json.object<StandbyStatus>({
  shard: ['shard', json.number],
  hasCaughtUp: ['hasCaughtUp', json.boolean],
  lagMs: ['lagMs', json.number],
})

export interface DirectEndpoint {
  /** The public key of the process. */
  readonly key: string
  /** The node's TCP address; undefined if the node has no TCP port. */
  readonly address?: string | undefined
}

const DIRECT_ENDPOINT = json.object<DirectEndpoint>({
  key: ['key', json.string],
  address: ['address', json.optional(json.string)],
})

export interface ShardStatus {
  readonly shard: number
  /** 0 while the node is claiming the shard. */
  readonly term: number
  /** Whether the node serves all the shard's logs. */
  readonly isServing: boolean
  /** Set while the node serves only the logs that it has opened so far. */
  readonly isOpening?: boolean | undefined
  /** Set while the node leads the shard without a mandate, and so delivers to no consumer. */
  readonly isStalled?: boolean | undefined
}

const SHARD_STATUS = json.object<ShardStatus>({
  shard: ['shard', json.number],
  term: ['term', json.number],
  isServing: ['isServing', json.boolean],
  isOpening: ['isOpening', json.optional(json.boolean)],
  isStalled: ['isStalled', json.optional(json.boolean)],
})

export const STATUS = json.object<Status>({
  id: ['id', json.string],
  address: ['address', json.string],
  nodeId: ['nodeId', json.optional(json.number)],
  upMs: ['upMs', json.number],
  intervalMs: ['intervalMs', json.number],
  catalog: ['catalog', json.number],
  isAvailable: ['isAvailable', json.boolean],
  isMoving: ['isMoving', json.boolean],
  shards: ['shards', json.array(SHARD_STATUS)],
  // A node that is too old must still be recognized, so that it can be refused by name.
  startedAt: ['startedAt', json.withFallback(json.number, 0)],
  wallMs: ['wallMs', json.withFallback(json.number, 0)],
  features: ['features', json.withFallback(json.array(json.string), [])],
  direct: ['direct', json.optional(DIRECT_ENDPOINT)],
  standbys: ['standbys', json.optional(json.array(STANDBY_STATUS))],
  earlierLogs: ['earlierLogs', json.optional(json.array(json.number))],
  slowNodes: ['slowNodes', json.optional(json.array(json.string))],
  isFailing: ['isFailing', json.optional(json.boolean)],
  isDraining: ['isDraining', json.optional(json.boolean)],
  isNew: ['isNew', json.optional(json.boolean)],
  probations: ['probations', json.optional(json.array(json.pair(json.string, PROBATION_STATUS)))],
})
