import type { Clock } from '@tsq/broker'

import type { Probation, Probations } from '../../detection/trust.ts'
import { CUT_OFF_MS, MISSED_LIMIT } from '../../detection/times.ts'
import * as json from '../../json-codec.ts'
import type { Bus } from '../../replication/transport.ts'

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
  /** When the process started, in Unix ms. Older versions omit this field and all that follow. */
  readonly startedAt?: number
  /**
   * The node's wall clock when it sent this announcement, in Unix ms. Used only to warn of clock
   * differences.
   */
  readonly wallMs?: number
  /** The node's {@link FEATURES}, which may include features that this version does not know. */
  readonly features?: readonly string[]
  /** Set if the node uses direct connections. */
  readonly direct?: DirectEndpoint | undefined
  /** The shards that the node follows as a standby. Undefined without `--replicate-standby`. */
  readonly standbys?: readonly StandbyStatus[] | undefined
  /**
   * The node's own and adopted logs that have messages of partitioned topics. See `EarlierLogs`.
   */
  readonly earlierLogs?: readonly number[] | undefined
  /**
   * The ids of the nodes that answer this node's pings late. Undefined if this node does not take
   * part in pings. See `Pace`.
   */
  readonly slowNodes?: readonly string[] | undefined
  /** Set if the node takes on no shards because of a fault, and not at an operator's request. */
  readonly isFailing?: boolean | undefined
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

export const FEATURES = [
  'resize',
  'fair_by',
  'schedules',
  'schedule_keys',
  'schedule_ids',
  'restore',
  'when_expired',
  'jobs',
  'remote_delivery',
  'protected',
  'leases',
  'dead_limits',
  'keep_finished',
  'alert_after',
  'filter',
  'job_options',
  'conversions',
  'routes',
  'id_locks',
  'opening',
  'own_run_time',
  'number_keys',
  'locate',
  'durability',
] as const

export function knowsLeases({ features }: Status): boolean {
  return features?.includes('leases') === true
}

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
  upMs: ['upMs', json.number],
  intervalMs: ['intervalMs', json.number],
  catalog: ['catalog', json.number],
  isAvailable: ['isAvailable', json.boolean],
  isMoving: ['isMoving', json.boolean],
  shards: ['shards', json.array(SHARD_STATUS)],
  startedAt: ['startedAt', json.optional(json.number)],
  wallMs: ['wallMs', json.optional(json.number)],
  features: ['features', json.optional(json.array(json.string))],
  direct: ['direct', json.optional(DIRECT_ENDPOINT)],
  standbys: ['standbys', json.optional(json.array(STANDBY_STATUS))],
  earlierLogs: ['earlierLogs', json.optional(json.array(json.number))],
  slowNodes: ['slowNodes', json.optional(json.array(json.string))],
  isFailing: ['isFailing', json.optional(json.boolean)],
  isNew: ['isNew', json.optional(json.boolean)],
  probations: ['probations', json.optional(json.array(json.pair(json.string, PROBATION_STATUS)))],
})

export interface Leader extends ShardStatus {
  readonly node: Status
}

/**
 * Whether a leader takes requests about a topic. A leader that has not opened the topic yet refuses
 * the request, but opens that topic next.
 */
export function takesRequests(leader: ShardStatus): boolean {
  return leader.isServing || leader.isOpening === true
}

/** The other nodes of the cluster, as they last announced themselves. */
export class Peers {
  /** Called when any node, including this one, has announced itself. */
  onStatus: (status: Status) => void = () => undefined
  /** When this node last came back after it was cut off from NATS, or paused. */
  returnedMs = -Infinity
  readonly #bus: Bus
  readonly #clock: Clock
  readonly #own: () => Status
  readonly #announced = new Map<string, { readonly status: Status; readonly untilMs: number }>()
  #last: Status | undefined
  /**
   * When the next announcement must arrive at the latest. There always is one, because NATS also
   * delivers this node's own announcements.
   */
  #dueMs = Infinity

  constructor(bus: Bus, clock: Clock, own: () => Status) {
    this.#bus = bus
    this.#clock = clock
    this.#own = own
  }

  start(): void {
    this.#bus.subscribe(STATUS_SUBJECT, (body) => {
      this.#noteContact()
      const status = json.tryParse(STATUS, body)
      if (status === undefined || status.id === this.self.id) return
      const isNew = this.find(status.id) === undefined
      const untilMs = this.#clock.now() + MISSED_LIMIT * status.intervalMs
      this.#announced.set(status.id, { status, untilMs })
      if (isNew) this.announce()
      this.onStatus(status)
    })
    this.announce()
  }

  #noteContact(): void {
    const now = this.#clock.now()
    if (now - this.#dueMs > CUT_OFF_MS) this.returnedMs = now
    this.#dueMs = now + this.self.intervalMs
  }

  /** Whether announcements are arriving, even if only this node's own. */
  get hearsItself(): boolean {
    return this.#clock.now() < this.#dueMs + this.self.intervalMs
  }

  announce(): void {
    this.#last = this.#own()
    this.#bus.publish(STATUS_SUBJECT, json.toBytes(STATUS, this.#last))
    this.onStatus(this.#last)
  }

  /** This node's last announcement. */
  get self(): Status {
    return (this.#last ??= this.#own())
  }

  get others(): Status[] {
    const now = this.#clock.now()
    const others: Status[] = []
    this.#announced.forEach(({ status, untilMs }, id) => {
      if (untilMs <= now) this.#announced.delete(id)
      else others.push(status)
    })
    return others
  }

  /** The last announcement of another node; undefined if that node has fallen silent. */
  find(id: string): Status | undefined {
    const announced = this.#announced.get(id)
    return announced !== undefined && announced.untilMs > this.#clock.now()
      ? announced.status
      : undefined
  }

  /** Makes the last announcement of a process expire now. A later announcement counts as usual. */
  forget(id: string): void {
    this.#announced.delete(id)
  }

  /** When another node last announced itself; -Infinity if the node is unknown. */
  heardMs(id: string): number {
    const announced = this.#announced.get(id)
    if (announced === undefined) return -Infinity
    return announced.untilMs - MISSED_LIMIT * announced.status.intervalMs
  }

  get all(): Status[] {
    return [this.self, ...this.others]
  }

  /** The addresses of the nodes that are too old for a feature. */
  lacking(feature: (typeof FEATURES)[number]): string[] {
    const old = this.all.filter(({ features }) => features?.includes(feature) !== true)
    return old.map(({ address }) => address)
  }

  /** The node with the highest term of the shard. */
  leaderOf(shard: number): Leader | undefined {
    const now = this.#clock.now()
    let leader = laterLeader(undefined, this.self, shard)
    for (const { status, untilMs } of this.#announced.values()) {
      if (untilMs > now) leader = laterLeader(leader, status, shard)
    }
    return leader
  }
}

function laterLeader(known: Leader | undefined, node: Status, shard: number): Leader | undefined {
  for (const led of node.shards) {
    if (led.shard !== shard || led.term <= (known?.term ?? 0)) continue
    const { term, isServing, isOpening, isStalled } = led
    return { shard, term, isServing, isOpening, isStalled, node }
  }
  return known
}
