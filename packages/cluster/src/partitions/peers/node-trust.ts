// Which nodes are on probation. See docs/dev/adr/0066-earned-trust.md.
//
// A node cannot keep its own record, since it may not notice its dropouts, and forgets its crashes.
// So each node keeps the records of the others by their addresses, and announces them.

import type { Clock } from '@tsq/broker'

import { MISSED_LIMIT, POLL_MS, PROBATION, SILENT_MS } from '../../detection/times.ts'
import { type Delay, type Probation, Trust } from '../../detection/trust.ts'
import type { Peers, Status } from './peers.ts'

/** A node has failed once its announcement has expired, and it stays silent until its shards are due. */
const SILENT_TICKS = SILENT_MS.connected / POLL_MS - MISSED_LIMIT
/** A node that stays away for this long has been removed. */
const REMOVED_TICKS = PROBATION.maxMs / POLL_MS

/** What one node announces about another. */
export function recordOf({ address }: Status, judge: Status): Probation | undefined {
  return judge.probations?.find(([name]) => name === address)?.[1]
}

/**
 * The mildest record of a node, if all the others have one. A faulty link or a faulty observer thus
 * puts nobody on probation. A node that has started since the last failure has no say.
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
  /** Its last announcement. */
  readonly status: Status
  silentTicks: number
}

type HeardPeers = Pick<Peers, 'hearsItself' | 'others'>

/** This node's records of the other nodes. */
export class NodeTrust {
  readonly #clock: Pick<Clock, 'now'>
  readonly #peers: HeardPeers
  readonly #trust = new Trust()
  /** By id. Those that an operator stops or drains are left out, since their silence is no failure. */
  readonly #processes = new Map<string, Process>()

  constructor(clock: Pick<Clock, 'now'>, peers: HeardPeers) {
    this.#clock = clock
    this.#peers = peers
  }

  /** For this node's announcement. */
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

  /** A replacement does not inherit the record of its address. */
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
    // If several nodes fall silent and none is left, the fault is more likely this node's or NATS's.
    const canJudge = hearsItself && (others.length > 0 || this.#processes.size === 1)
    for (const [id, process] of this.#processes) {
      if (others.some((other) => other.id === id)) continue
      // After an outage the whole wait begins anew, since the nodes return seconds apart.
      if (canJudge) process.silentTicks += 1
      else if (process.silentTicks <= SILENT_TICKS) process.silentTicks = -MISSED_LIMIT
      const hasCrashed = others.some(({ address }) => address === process.status.address)
      if (hasCrashed || process.silentTicks > SILENT_TICKS) this.failed(id)
      if (hasCrashed || process.silentTicks > REMOVED_TICKS) this.#processes.delete(id)
    }
  }
}
