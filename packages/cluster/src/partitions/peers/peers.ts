import type { Clock } from '@tsq/broker'

import { CUT_OFF_MS, MISSED_LIMIT } from '../../detection/times.ts'
import * as json from '../../json-codec.ts'
import type { Bus } from '../../replication/transport.ts'
import { isTooOld } from './minimum.ts'
import { type ShardStatus, STATUS, type Status, STATUS_SUBJECT } from './status.ts'

/**
 * What this node announces. Never remove a name, even if nothing here checks it: during a rolling
 * upgrade, a node of the previous release would take this one for too old.
 */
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
  'migrates_number_keys',
  'calls',
  'children',
  'results',
  'queue_schedules',
  'message_fields',
  'homes',
] as const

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
  /** Called once for each process that is too old. Such a process does not become a peer. */
  onRefused: (status: Status) => void = () => undefined
  /** When this node last came back after it was cut off from NATS, or paused. */
  returnedMs = -Infinity
  readonly #bus: Bus
  readonly #clock: Clock
  readonly #own: () => Status
  readonly #announced = new Map<string, { readonly status: Status; readonly untilMs: number }>()
  /** By HTTP address, the nodes that are too old. */
  readonly #refused = new Map<string, { readonly id: string; readonly untilMs: number }>()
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
      const untilMs = this.#clock.now() + MISSED_LIMIT * status.intervalMs
      if (isTooOld(status)) return this.#refuse(status, untilMs)
      const isNew = this.find(status.id) === undefined
      this.#refused.delete(status.address)
      this.#announced.set(status.id, { status, untilMs })
      if (isNew) this.announce()
      this.onStatus(status)
    })
    this.announce()
  }

  #refuse(status: Status, untilMs: number): void {
    const { id, address } = status
    if (this.#refused.get(address)?.id !== id) this.onRefused(status)
    this.#refused.set(address, { id, untilMs })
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

  /** The addresses of the running nodes that lack a feature, including those that were refused. */
  lacking(feature: (typeof FEATURES)[number]): string[] {
    const nowMs = this.#clock.now()
    const refused = [...this.#refused].filter(([, { untilMs }]) => untilMs > nowMs)
    const peers = this.all.filter(
      (status) => !status.features.includes(feature) && !this.#isRestarted(status),
    )
    return [...peers.map(({ address }) => address), ...refused.map(([address]) => address)]
  }

  /** Whether another process has started at this node's address since its last announcement, as in an upgrade. */
  #isRestarted({ id, address }: Status): boolean {
    return this.others.some(
      (next) =>
        next.address === address &&
        next.id !== id &&
        this.heardMs(next.id) - next.upMs > this.heardMs(id),
    )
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
