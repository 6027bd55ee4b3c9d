import type { TopicPart } from '@tsq/broker'

import { ANNOUNCED_MS } from '../../detection/times.ts'
import { MAX_STOP_MS } from '../../replication/term/stream-term.ts'
import type { Peers } from '../peers/peers.ts'
import type { Requests } from '../peers/requests.ts'
import { handOver, prepareSuccessor, type Successor } from './handover.ts'
import type { ShardLeader } from './shard-leader.ts'
import { nextMove, shouldHandOver, standbyOf, successors } from './placement.ts'
import type { RoleContext } from './roles.ts'
import { BACKOFF_MS, MOVE_PREPARE_MS, READ_MS, RELEASE_MS, STOP_PREPARE_MS } from './times.ts'

/**
 * For an optional move, the successor needs this many times the stream's size in free space.
 * Otherwise the successor's disk would be the next to fill.
 */
export const ROOM_FACTOR = 2

/**
 * The leases that a shutdown without a successor waits for. The shard may be without a leader for a
 * long time, and only a worker's leases outlast that.
 */
const AWAITED_LEASES = 'of plain consumers'

export interface MovesHost {
  readonly led: ReadonlyMap<number, ShardLeader>
  /** Whether this node is giving up its shards, at an operator's request or because it is slow. */
  readonly isLeaving: boolean
  /** Whether this node is giving up its shards because the other nodes find it slow. */
  readonly isSlow: () => boolean
  /** Turns the messages that plain consumers have in flight from these logs into leases. */
  readonly leaseInFlight: (parts: readonly TopicPart[]) => void
}

/** Decides when this node hands a shard over, and to whom. */
export class Moves {
  readonly #context: RoleContext
  readonly #peers: Peers
  readonly #requests: Requests
  readonly #host: MovesHost
  #stop: { readonly prepareEndMs: number; readonly graceEndMs: number } | undefined
  /** When a successor was last asked to read ahead. */
  #preparedMs = -Infinity
  #nextMs = 0

  constructor(context: RoleContext, peers: Peers, requests: Requests, host: MovesHost) {
    this.#context = context
    this.#peers = peers
    this.#requests = requests
    this.#host = host
  }

  get isMoving(): boolean {
    return this.#context.table.all.some(({ move }) => move !== undefined)
  }

  get graceEndMs(): number {
    return this.#stop?.graceEndMs ?? 0
  }

  /** Until when a shutdown must wait, if a successor has just been reading ahead; otherwise 0. */
  get lateHandoverEndMs(): number {
    const isReading = this.#context.clock.now() - this.#preparedMs < RELEASE_MS
    return isReading && this.#stop !== undefined ? this.#stop.graceEndMs + RELEASE_MS : 0
  }

  /**
   * The number of messages in flight that a shutdown waits for, unless they move to a successor
   * together with their shards.
   */
  get runningHandlers(): number {
    return this.#host.led
      .values()
      .reduce((sum, led) => sum + led.runningHandlers(AWAITED_LEASES), 0)
  }

  /**
   * Moves all shards off this node if it is leaving, has a full disk or keeps failing. Otherwise
   * moves one shard if this is the busiest node.
   */
  balance(): void {
    const { broker, clock, table } = this.#context
    const { led, isLeaving } = this.#host
    if (this.#stop !== undefined || clock.now() < this.#nextMs) return
    if (!isLeaving && this.isMoving) return
    const serving = [...led.values()].filter(
      (one) => one.state === 'serving' && table.of(one.shard).move?.led !== one,
    )
    const { self, others, all } = this.#peers
    const movable = serving.filter(({ isReserved }) => !isReserved)
    const mustLeave = isLeaving || broker.failure() !== undefined
    if (mustLeave || shouldHandOver(self, others)) {
      // A node on probation completes its copies. It would otherwise ask for those shards again and again.
      const shards = (mustLeave ? serving : movable).map(({ shard }) => shard)
      for (const [shard, id] of successors(shards, others, all))
        void this.#move(led.get(shard)!, id)
      return
    }
    const target = nextMove(self, others)
    if (target === undefined || movable.length === 0) return
    const followed = movable.findLast(({ shard }) => standbyOf(shard, others) === target)
    void this.#move(followed ?? movable.at(-1)!, target.id)
  }

  /**
   * Hands a shard to a node that has asked for it, unless logs are being copied into the shard
   * here.
   */
  give(led: ShardLeader, id: string): void {
    if (led.state === 'serving' && !led.isReserved) void this.#move(led, id)
  }

  /**
   * Hands all shards over, with or without a successor.
   *
   * @param graceEndMs until when handlers may run.
   */
  async stop(graceEndMs: number): Promise<void> {
    const { led } = this.#host
    const prepareEndMs = this.#context.clock.now() + STOP_PREPARE_MS
    this.#stop = { prepareEndMs, graceEndMs }
    const ids = successors([...led.keys()], this.#peers.others, this.#peers.all)
    // Without a successor, stop delivering at once, so that every handler has the whole grace period.
    for (const one of led.values()) if (!ids.has(one.shard)) one.stopDeliveries()
    // Plain connections to this node end when the node stops. Stop delivering to them soon, so that
    // a slow successor does not use up their handlers' grace period.
    const cancel = this.#context.clock.after(READ_MS, () => {
      for (const one of led.values()) if (one.hasPlainSubscribers) one.stopDeliveries()
    })
    await Promise.all(Array.from(led.values(), (one) => this.#move(one, ids.get(one.shard))))
    cancel()
  }

  #move(led: ShardLeader, id: string | undefined): Promise<void> {
    const state = this.#context.table.of(led.shard)
    if (state.move?.led === led) return state.move.done
    const done = this.#run(led, id).finally(() => {
      if (state.move?.led === led) state.move = undefined
    })
    state.move = { led, done }
    return done
  }

  get #isImpaired(): boolean {
    return this.#host.isSlow() || shouldHandOver(this.#peers.self, this.#peers.others)
  }

  get #isOptional(): boolean {
    return this.#stop === undefined && !this.#host.isLeaving
  }

  async #run(led: ShardLeader, id: string | undefined): Promise<void> {
    const { clock, logger, quorumTimeoutMs } = this.#context
    const { successor, isReady = false } = id === undefined ? {} : await this.#prepare(led, id)
    if (!isReady) {
      // Only a shutdown gives up a shard that no successor is ready to take.
      if (this.#stop === undefined) {
        this.#nextMs = clock.now() + BACKOFF_MS
        return
      }
      const left = await led.finishHandlers(this.#stop.graceEndMs, AWAITED_LEASES)
      if (left > 0)
        logger.warn(
          `--shutdown-grace has passed; ${left} messages in flight from shard ${led.shard} will be redelivered`,
        )
    }
    if (led.state === 'ended') return
    this.#nextMs = clock.now() + ANNOUNCED_MS
    const address = this.#peers.others.find((node) => node.id === successor?.id)?.address
    logger.info(`handing shard ${led.shard} over to ${address ?? 'the next node that claims it'}`)
    // Without the last checkpoints, the successor repeats finished messages. So wait for NATS as
    // long as a publish does, unless this process has to exit.
    const limitMs = this.#stop === undefined ? quorumTimeoutMs : MAX_STOP_MS
    await handOver(led, successor, limitMs, isReady ? this.#host.leaseInFlight : undefined)
  }

  /**
   * Lets a successor read ahead. A shutdown cannot try again later, so it turns to the next node if
   * a successor refuses or does not respond.
   */
  async #prepare(
    led: ShardLeader,
    firstId: string,
  ): Promise<{ successor: Successor; isReady: boolean }> {
    const { clock } = this.#context
    // Skip the read-ahead if this node is slow or failing, and the successor is a standby that has
    // caught up. The requests would take longer than reading the remaining records.
    const standbys = this.#isImpaired ? this.#peers.find(firstId)?.standbys : undefined
    if (standbys?.some(({ shard, hasCaughtUp }) => shard === led.shard && hasCaughtUp) === true) {
      return { successor: { id: firstId, requests: this.#requests, neededBytes: 0 }, isReady: true }
    }
    const endMs = clock.now() + MOVE_PREPARE_MS
    const isOver = (isBehind: boolean): boolean => {
      this.#preparedMs = clock.now()
      const { prepareEndMs = endMs, graceEndMs = 0 } = this.#stop ?? {}
      return clock.now() > Math.min(endMs, Math.max(prepareEndMs, isBehind ? graceEndMs : 0))
    }
    const tried = new Set<string>()
    for (let id = firstId; ;) {
      const neededBytes = this.#isOptional ? ROOM_FACTOR * led.streamBytes : 0
      const successor = { id, requests: this.#requests, neededBytes }
      const isReady = await prepareSuccessor(led, successor, isOver)
      if (isReady) return { successor, isReady }
      const mayTryAnother =
        led.takesPublishes && clock.now() < (this.#stop?.prepareEndMs ?? -Infinity)
      tried.add(id)
      const { others } = this.#peers
      const untried = others.filter((node) => !tried.has(node.id))
      const next = successors([led.shard], untried, this.#peers.all).get(led.shard)
      if (!mayTryAnother || next === undefined) {
        // Fall back on the standby if it is heard again, since a standby has the least left to
        // read.
        return { successor: { ...successor, id: standbyOf(led.shard, others)?.id ?? id }, isReady }
      }
      id = next
    }
  }
}
