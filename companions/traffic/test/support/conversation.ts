// A TCP connection as a capture would see it, segment by segment.

export type Sender = 'client' | 'nsqd'

export const FIN = 1
export const SYN = 2
export const RST = 4
export const ACK = 16

export interface Segment {
  readonly by: Sender
  readonly flags: number
  readonly sequence: number
  readonly acknowledged: number
  readonly bytes: Uint8Array
  readonly at: number
}

export const START = 1_795_337_300_000_000

export interface Start {
  /** The sequence numbers of the two SYN. */
  readonly client?: number
  readonly nsqd?: number
  /** Between two segments. */
  readonly stepUs?: number
  readonly at?: number
}

/** Builds a connection's segments. The clock advances by one step for each. */
export class Conversation {
  readonly segments: Segment[] = []
  readonly #next: Record<Sender, number>
  readonly #stepUs: number
  #at: number

  constructor({ client = 1_000, nsqd = 5_000_000, stepUs = 100, at = START }: Start = {}) {
    this.#next = { client: client >>> 0, nsqd: nsqd >>> 0 }
    this.#stepUs = stepUs
    this.#at = at
  }

  open(): this {
    return this.send('client', SYN)
      .send('nsqd', SYN | ACK)
      .send('client', ACK)
  }

  say(by: Sender, bytes: Uint8Array | string): this {
    return this.send(by, ACK, typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes)
  }

  /** Both sides close, the client first. */
  close(): this {
    return this.send('client', FIN | ACK)
      .send('nsqd', FIN | ACK)
      .send('client', ACK)
  }

  send(by: Sender, flags: number, bytes: Uint8Array = new Uint8Array()): this {
    const other = by === 'client' ? 'nsqd' : 'client'
    const sequence = this.#next[by]
    const acknowledged = flags & ACK ? this.#next[other] : 0
    this.segments.push({ by, flags, sequence, acknowledged, bytes, at: this.#at })
    this.#next[by] = (sequence + bytes.length + (flags & (SYN | FIN) ? 1 : 0)) >>> 0
    this.#at += this.#stepUs
    return this
  }

  /** Sets the clock. */
  goTo(at: number): this {
    this.#at = at
    return this
  }

  pause(us: number): this {
    this.#at += us
    return this
  }
}
