import type { Clock } from '@tsq/broker'

import type { Peers } from './peers.ts'
import type { Status } from './status.ts'

/** Beyond this many nodes, the one that has been silent for longest is forgotten. */
const MAX_KNOWN = 1_024

export interface AbsentPeer {
  readonly address: string
  /** The time since its last announcement. */
  readonly ageMs: number
}

/**
 * Remembers the nodes that have fallen silent, for operators. NATS stores nothing about a node, and
 * nothing that safety depends on is decided from this.
 */
export class Absences {
  readonly #clock: Clock
  readonly #peers: Peers
  /** By node id, the least recently heard first. A replacement with the same id takes the place of its predecessor. */
  readonly #heard = new Map<number, { readonly address: string; readonly atMs: number }>()

  constructor(clock: Clock, peers: Peers) {
    this.#clock = clock
    this.#peers = peers
  }

  /** Call with each announcement of another node. */
  heard({ address, nodeId, isDraining }: Status): void {
    for (const [id, known] of this.#heard)
      if (id === nodeId || known.address === address) this.#heard.delete(id)
    // A node of 0.9.0 is missed through its stream. One that drains is meant to leave.
    if (nodeId === undefined || isDraining === true || address.endsWith(':0')) return
    this.#heard.set(nodeId, { address, atMs: this.#clock.now() })
    if (this.#heard.size > MAX_KNOWN) this.#heard.delete(this.#heard.keys().next().value!)
  }

  /** The latest absence first. Empty while this node hears nobody, because silence then proves nothing. */
  get all(): AbsentPeer[] {
    if (!this.#peers.hearsItself) return []
    const running = new Set(this.#peers.all.map(({ address }) => address))
    const nowMs = this.#clock.now()
    return [...this.#heard.values()]
      .filter(({ address }) => !running.has(address))
      .map(({ address, atMs }) => ({ address, ageMs: nowMs - atMs }))
      .toReversed()
  }
}
