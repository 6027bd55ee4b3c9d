const UNACKED = 255

/** Counts of the messages that one node, or any node, acknowledged. */
export interface Counts {
  readonly acked: number
  readonly delivered: number
  /** Deliveries after the first. */
  readonly repeated: number
  readonly missing: number
}

/** The acknowledgement and deliveries of each numbered message. */
export class Tally {
  /** By message: the index of the node that acknowledged it. */
  readonly #nodes: Uint8Array
  readonly #deliveries: Uint16Array
  acked = 0
  /** Distinct messages delivered. */
  delivered = 0

  constructor(size: number) {
    this.#nodes = new Uint8Array(size).fill(UNACKED)
    this.#deliveries = new Uint16Array(size)
  }

  /** @param node its index in the list of nodes. */
  ack(number: number, node: number): void {
    this.#nodes[number] = node
    this.acked++
  }

  deliver(number: number): void {
    if (this.#deliveries[number] === 0) this.delivered++
    this.#deliveries[number]!++
  }

  /** @param node its index in the list of nodes; omit it for all nodes. */
  sum(node?: number): Counts {
    let [acked, delivered, repeated] = [0, 0, 0]
    for (const [number, one] of this.#nodes.entries()) {
      if (one === UNACKED || (node !== undefined && one !== node)) continue
      const deliveries = this.#deliveries[number]!
      acked++
      if (deliveries > 0) delivered++
      repeated += Math.max(0, deliveries - 1)
    }
    return { acked, delivered, repeated, missing: acked - delivered }
  }

  /** Numbers that were acknowledged and have not been delivered. */
  missing(): number[] {
    const missing: number[] = []
    for (const [number, node] of this.#nodes.entries()) {
      if (node !== UNACKED && this.#deliveries[number] === 0) missing.push(number)
    }
    return missing
  }
}
