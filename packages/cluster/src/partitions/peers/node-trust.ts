// Which nodes are on probation. See docs/dev/failover.md#probation.
//
// A node cannot keep its own record, since it may not notice its dropouts, and forgets its crashes.
// So each node keeps the records of the others by their addresses, and announces them.

import type { Clock } from '@tsq/broker'

import { MISSED_LIMIT, POLL_MS, PROBATION, SILENT_MS } from '../../detection/times.ts'
import { type Delay, type Probation, Trust } from '../../detection/trust.ts'
import type { Peers } from './peers.ts'
import type { Status } from './status.ts'

/**
 * A node counts as failed this many ticks after its announcement has expired, which is when its
 * shards are due to be claimed.
 */
const SILENT_TICKS = SILENT_MS.connected / POLL_MS - MISSED_LIMIT
/** A node that stays away for this many ticks is assumed to have been removed. */
const REMOVED_TICKS = PROBATION.maxMs / POLL_MS

/** The probation that `judge` announces for another node. */
export function recordOf({ address }: Status, judge: Status): Probation | undefined {
  return judge.probations?.find(([name]) => name === address)?.[1]
}

/**
 * A node's probation, which is the mildest of the other nodes' records of it. Every other node must
 * have a record, so a faulty link or a faulty observer puts nobody on probation. A node that has
 * started since the last failure cannot have seen it, and is not asked.
 */
export function probationOf(node: Status, all: readonly Status[]): Probation | undefined {
  const judges = all.filter(({ address }) => address !== node.address)
  const [mildest] = judges
    .flatMap((judge) => recordOf(node, judge) ?? [])
    .toSorted((a, b) => a.failures - b.failures || a.leftMs - b.leftMs)
  if (mildest === undefined) return undefined
  const agrees = (judge: Status): boolean =>
    recordOf(node, judge) !== undefined || judge.upMs < mildest.healthyMs
  return judges.every(agrees) ? mildest : undefined
}

interface Process {
  /** The process's last announcement. */
  readonly status: Status
  silentTicks: number
}

type HeardPeers = Pick<Peers, 'hearsItself' | 'others'>

/** This node's records of the other nodes. */
export class NodeTrust {
  readonly #clock: Pick<Clock, 'now'>
  readonly #peers: HeardPeers
  readonly #trust = new Trust()
  /**
   * The watched processes, by id. A process that an operator stops or drains is left out, since its
   * silence is no failure.
   */
  readonly #processes = new Map<string, Process>()

  constructor(clock: Pick<Clock, 'now'>, peers: HeardPeers) {
    this.#clock = clock
    this.#peers = peers
  }

  /** The probations for this node's announcement. */
  get probations(): Status['probations'] {
    const probations = this.#trust.probations(this.#clock.now())
    return probations.length === 0 ? undefined : probations
  }

  /** Call for each announcement of another node. */
  heard(status: Status): void {
    const { id, isAvailable, isFailing = false } = status
    if (status.isNew === true && !this.#processes.has(id)) this.#forget(status.address)
    if (isAvailable || isFailing) this.#processes.set(id, { status, silentTicks: 0 })
    else this.#processes.delete(id)
    if (isFailing) this.failed(id)
  }

  /**
   * Forgets an address, so that a replacement machine does not inherit its predecessor's failures.
   */
  #forget(address: string): void {
    this.#trust.forget(address)
    for (const [id, { status }] of this.#processes) {
      if (status.address === address) this.#processes.delete(id)
    }
  }

  /** Records a failure of the process with this id. */
  failed(id: string, delay?: Delay): void {
    const address = this.#processes.get(id)?.status.address
    if (address !== undefined) this.#trust.failed(address, this.#clock.now(), delay)
  }

  /** Call once a second. */
  tick(): void {
    const { others, hearsItself } = this.#peers
    // If several nodes fall silent and none is left, the fault more likely lies with this node or
    // with NATS, so nobody is blamed.
    const canJudge = hearsItself && (others.length > 0 || this.#processes.size === 1)
    for (const [id, process] of this.#processes) {
      if (others.some((other) => other.id === id)) continue
      // After an outage the whole wait starts again, since the nodes return seconds apart.
      if (canJudge) process.silentTicks += 1
      else if (process.silentTicks <= SILENT_TICKS) process.silentTicks = -MISSED_LIMIT
      const hasCrashed = others.some(({ address }) => address === process.status.address)
      if (hasCrashed || process.silentTicks > SILENT_TICKS) this.failed(id)
      if (hasCrashed || process.silentTicks > REMOVED_TICKS) this.#processes.delete(id)
    }
  }
}
