// Hot when several captures are merged.

import type { PacketSink } from './packets.ts'

const FIRST_BYTES = 1 << 20

/** A FIFO queue of packet copies. */
export class PacketQueue implements PacketSink {
  readonly #sink: PacketSink
  #bytes = Buffer.allocUnsafeSlow(FIRST_BYTES)
  #used = 0
  #next = 0
  // One entry per packet.
  readonly #to: number[] = []
  readonly #missing: number[] = []
  readonly #at: number[] = []
  readonly #linkType: number[] = []

  /** @param sink gets drop counts and TLS secrets immediately */
  constructor(sink: PacketSink) {
    this.#sink = sink
  }

  get isEmpty(): boolean {
    return this.#next === this.#at.length
  }

  /** The time of the next packet; infinite if there is none. */
  get nextAt(): number {
    return this.#at[this.#next] ?? Number.POSITIVE_INFINITY
  }

  packet(
    buffer: Buffer,
    from: number,
    to: number,
    missing: number,
    at: number,
    linkType: number,
  ): void {
    const used = this.#used + to - from
    if (used > this.#bytes.length) {
      const wider = Buffer.allocUnsafeSlow(2 * used)
      this.#bytes.copy(wider, 0, 0, this.#used)
      this.#bytes = wider
    }
    buffer.copy(this.#bytes, this.#used, from, to)
    this.#used = used
    this.#to.push(used)
    this.#missing.push(missing)
    this.#at.push(at)
    this.#linkType.push(linkType)
  }

  dropped(packets: number): void {
    this.#sink.dropped(packets)
  }

  secrets(text: string): void {
    this.#sink.secrets?.(text)
  }

  /** Passes the packets up to that time on. @param shift is added to their timestamps */
  release(until: number, shift: number): void {
    while (!this.isEmpty && this.nextAt <= until) {
      const i = this.#next
      const from = i === 0 ? 0 : this.#to[i - 1]!
      this.#next += 1
      const at = this.#at[i]! + shift
      this.#sink.packet(this.#bytes, from, this.#to[i]!, this.#missing[i]!, at, this.#linkType[i]!)
    }
    if (!this.isEmpty) return
    this.#used = 0
    this.#next = 0
    for (const column of [this.#to, this.#missing, this.#at, this.#linkType]) column.length = 0
  }
}
