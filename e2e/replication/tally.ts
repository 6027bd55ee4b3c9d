const FIRST_SIZE = 1 << 20
const ACKED = 1
const REFUSED = 2
const MAX_NAMED = 10

/** The outcome of numbered messages on each channel. Scales to millions. */
export class Tally {
  readonly #channels: readonly string[]
  #flags = new Uint8Array(FIRST_SIZE)
  /** The node that each was published to. */
  #nodes = new Uint8Array(FIRST_SIZE)
  /** By channel: how often each was delivered. */
  #deliveries: Uint8Array<ArrayBuffer>[]
  /** The next number. */
  count = 0
  acked = 0
  refused = 0
  /** Duplicate deliveries, over all channels. */
  repeated = 0
  /** By channel: all below were delivered, or never acknowledged. */
  readonly #settled: number[]

  constructor(channels: readonly string[]) {
    this.#channels = channels
    this.#deliveries = channels.map(() => new Uint8Array(FIRST_SIZE))
    this.#settled = channels.map(() => 0)
  }

  /** Allocates a message. Returns its number. */
  publish(node: number): number {
    if (this.count === this.#flags.length) this.#grow()
    this.#nodes[this.count] = node
    return this.count++
  }

  ack(number: number): void {
    this.#flags[number]! |= ACKED
    this.acked++
  }

  refuse(number: number): void {
    this.#flags[number]! |= REFUSED
    this.refused++
  }

  /** @param channel its index in the list. */
  deliver(channel: number, number: number): void {
    const deliveries = this.#deliveries[channel]!
    if (deliveries[number]! > 0) this.repeated++
    if (deliveries[number]! < 255) deliveries[number]!++
  }

  /** The node that a message was published to. */
  nodeOf(number: number): number {
    return this.#nodes[number]!
  }

  /** The maximum number of deliveries of one message on one channel, from this message on. */
  mostDeliveries(from: number): number {
    let most = 0
    for (const deliveries of this.#deliveries) {
      for (let number = from; number < this.count; number++)
        most = Math.max(most, deliveries[number]!)
    }
    return most
  }

  /** The number of acknowledged messages below `end` that a channel has not delivered. */
  missingCount(end = this.count): number {
    return this.#channels.reduce((sum, _, channel) => sum + this.#missing(channel, end).length, 0)
  }

  /** Lists the first missing messages, for an error text. */
  describeMissing(end = this.count): string {
    return this.#channels
      .map((name, channel) => {
        const missing = this.#missing(channel, end)
        const named = missing
          .slice(0, MAX_NAMED)
          .map((number) => `${number} (node ${this.nodeOf(number) + 1})`)
        const more = missing.length > MAX_NAMED ? ` … ${missing.at(-1)}` : ''
        return `${name}: ${missing.length} missing ${named.join(', ')}${more}`
      })
      .join('; ')
  }

  #missing(channel: number, end: number): number[] {
    const deliveries = this.#deliveries[channel]!
    const missing: number[] = []
    // An acknowledgement may still arrive, so only delivered messages are settled.
    let isSettled = true
    for (let number = this.#settled[channel]!; number < end; number++) {
      const flags = this.#flags[number]!
      if ((flags & ACKED) !== 0 && deliveries[number] === 0) missing.push(number)
      isSettled &&= deliveries[number]! > 0 || (flags & REFUSED) !== 0
      if (isSettled) this.#settled[channel] = number + 1
    }
    return missing
  }

  #grow(): void {
    this.#flags = doubled(this.#flags)
    this.#nodes = doubled(this.#nodes)
    this.#deliveries = this.#deliveries.map(doubled)
  }
}

function doubled(bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const more = new Uint8Array(2 * bytes.length)
  more.set(bytes)
  return more
}
