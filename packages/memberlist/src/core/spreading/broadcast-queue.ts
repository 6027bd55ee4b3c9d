// A queue of gossip messages, each of which is retransmitted a limited number of times.

import { COMPOUND_PART_BYTES } from '../../wire/constants.ts'

interface Queued {
  readonly message: Buffer
  readonly name: string | undefined
  /** Grows with every message. */
  readonly id: number
  readonly onDone: (() => void) | undefined
  sent: number
}

/** How often a message is transmitted in a cluster of `size`. */
export function retransmitLimit(retransmitMult: number, size: number): number {
  return retransmitMult * Math.ceil(Math.log10(size + 1))
}

export class BroadcastQueue {
  readonly #max: number
  /**
   * Indexed by transmit count. Each tier is sorted by length, then by age: the longest and newest
   * is last.
   */
  readonly #tiers: Queued[][] = []
  readonly #named = new Map<string, Queued>()
  #length = 0
  #nextId = 0

  /** @param max the capacity. When it is reached, the most transmitted message is dropped. */
  constructor(max: number) {
    this.#max = max
  }

  get length(): number {
    return this.#length
  }

  /**
   * @param name replaces a queued message of the same name
   * @param onDone called when the message leaves the queue: fully transmitted, replaced or dropped
   */
  add(message: Buffer, name?: string, onDone?: () => void): void {
    const replaced = name === undefined ? undefined : this.#named.get(name)
    if (replaced !== undefined) this.#remove(replaced)
    if (this.#length === this.#max) this.#removeMostSent()
    const queued = { message, name, id: this.#nextId++, onDone, sent: 0 }
    if (name !== undefined) this.#named.set(name, queued)
    this.#insert(queued)
    this.#length++
  }

  /**
   * Picks messages for one packet: those sent least often first, and of these the longest that
   * fits.
   *
   * @param room the available bytes; each message needs two more than its length
   * @param max the maximum number of messages
   * @param limit the number of transmissions after which a message is removed
   */
  take(room: number, max: number, limit: number): Buffer[] {
    if (this.#length === 0) return []
    const picked: Queued[] = []
    let left = room
    for (const tier of this.#tiers) {
      while (picked.length < max) {
        const index = lowerBound(tier, left - COMPOUND_PART_BYTES + 1, -1) - 1
        const [queued] = index < 0 ? [] : tier.splice(index, 1)
        if (queued === undefined) break
        picked.push(queued)
        left -= queued.message.length + COMPOUND_PART_BYTES
      }
    }
    for (const queued of picked) {
      queued.sent++
      if (queued.sent < limit) this.#insert(queued)
      else this.#forget(queued)
    }
    return picked.map(({ message }) => message)
  }

  #insert(queued: Queued): void {
    while (this.#tiers.length <= queued.sent) this.#tiers.push([])
    const tier = this.#tiers[queued.sent]!
    tier.splice(lowerBound(tier, queued.message.length, queued.id), 0, queued)
  }

  #remove(queued: Queued): void {
    const tier = this.#tiers[queued.sent]!
    tier.splice(lowerBound(tier, queued.message.length, queued.id), 1)
    this.#forget(queued)
  }

  #removeMostSent(): void {
    const queued = this.#tiers.findLast((tier) => tier.length > 0)?.[0]
    if (queued !== undefined) this.#remove(queued)
  }

  #forget(queued: Queued): void {
    this.#length--
    if (queued.name !== undefined && this.#named.get(queued.name) === queued) {
      this.#named.delete(queued.name)
    }
    queued.onDone?.()
  }
}

/** Binary search for the first message that does not sort before this length and id. */
function lowerBound(tier: readonly Queued[], length: number, id: number): number {
  let low = 0
  let high = tier.length
  while (low < high) {
    const middle = (low + high) >> 1
    const { message, id: otherId } = tier[middle]!
    const isBefore = message.length < length || (message.length === length && otherId < id)
    if (isBefore) low = middle + 1
    else high = middle
  }
  return low
}
