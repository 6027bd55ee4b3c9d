import assert from 'node:assert/strict'

const SENT = 1
const ACKED = 2
/** Due times survive a kill as wall-clock times, and the clock may be adjusted by some milliseconds in between. */
const CLOCK_SLACK_MS = 30
const FIRST_CAPACITY = 1 << 14

/** What one channel did with each message. */
class ChannelLedger {
  readonly name: string
  delivered = new Uint8Array(FIRST_CAPACITY)
  /** Finished before a checkpoint, so it must never be delivered again. */
  gone = new Uint8Array(FIRST_CAPACITY)
  /** By message, the time by which the current nsqd process had certainly handled its FIN. */
  readonly finishedAt = new Map<number, number>()
  deliveries = 0

  constructor(name: string) {
    this.name = name
  }
}

/**
 * Tracks what was published, acknowledged, delivered and finished across nsqd restarts. Each body begins with the
 * message's number. Checks each delivery on arrival, and at the end that nothing is missing.
 */
export class Ledger {
  readonly #channels: Map<string, ChannelLedger>
  #state = new Uint8Array(FIRST_CAPACITY)
  #dueMs = new Float64Array(FIRST_CAPACITY)
  readonly #numberOfId = new Map<string, number>()
  readonly #idOfNumber: string[] = []
  #count = 0
  #acked = 0
  /** The first violation. */
  failure: Error | undefined

  constructor(channels: readonly string[]) {
    this.#channels = new Map(channels.map((name) => [name, new ChannelLedger(name)]))
  }

  get published(): number {
    return this.#count
  }

  get acknowledged(): number {
    return this.#acked
  }

  get deliveries(): number {
    let deliveries = 0
    for (const channel of this.#channels.values()) deliveries += channel.deliveries
    return deliveries
  }

  /** Records a message about to be sent; returns its number. */
  send(delayMs: number): number {
    const number = this.#count++
    if (number === this.#state.length) this.#grow()
    this.#state[number] = SENT
    this.#dueMs[number] = delayMs > 0 ? Date.now() + delayMs : 0
    return number
  }

  ack(number: number): void {
    this.#state[number] = ACKED
    this.#acked += 1
  }

  deliver(channelName: string, id: string, body: string): void {
    const now = Date.now()
    const channel = this.#channels.get(channelName)!
    const number = Number.parseInt(body, 10)
    const where = `message ${number} (id ${id}) on ${channelName}`
    channel.deliveries += 1
    this.#check(this.#state[number] !== 0 && number < this.#count, `${where} was never sent`)
    this.#check(channel.gone[number] === 0, `${where} came back after it was finished for good`)
    const early = this.#dueMs[number]! - now
    this.#check(early <= CLOCK_SLACK_MS, `${where} came ${early} ms early`)
    const other = this.#numberOfId.get(id)
    this.#check(other === undefined || other === number, `${where} has the id of ${other}`)
    const ownId = this.#idOfNumber[number]
    this.#check(ownId === undefined || ownId === id, `${where} had the id ${ownId}`)
    this.#numberOfId.set(id, number)
    this.#idOfNumber[number] = id
    channel.delivered[number] = 1
    // It was delivered again, so its FIN was not kept.
    channel.finishedAt.delete(number)
  }

  /** nsqd has processed the FIN. */
  finish(channelName: string, number: number): void {
    this.#channels.get(channelName)!.finishedAt.set(number, performance.now())
  }

  /** The nsqd process has ended. FINs older than `marginMs` must be durable. */
  endLife(marginMs: number): void {
    const before = performance.now() - marginMs
    for (const channel of this.#channels.values()) {
      for (const [number, at] of channel.finishedAt) if (at <= before) channel.gone[number] = 1
      channel.finishedAt.clear()
    }
  }

  /** Acknowledged messages that the channel has never delivered, from number `from` on. */
  missing(channelName: string, from = 0): number[] {
    const { delivered } = this.#channels.get(channelName)!
    const missing: number[] = []
    for (let number = from; number < this.#count; number++) {
      if (this.#state[number] === ACKED && delivered[number] === 0) missing.push(number)
    }
    return missing
  }

  #check(isRight: boolean, text: string): void {
    if (!isRight) this.failure ??= new assert.AssertionError({ message: text })
  }

  #grow(): void {
    this.#state = grown(this.#state)
    const due = new Float64Array(this.#dueMs.length * 2)
    due.set(this.#dueMs)
    this.#dueMs = due
    for (const channel of this.#channels.values()) {
      channel.delivered = grown(channel.delivered)
      channel.gone = grown(channel.gone)
    }
  }
}

function grown(cells: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const larger = new Uint8Array(cells.length * 2)
  larger.set(cells)
  return larger
}
