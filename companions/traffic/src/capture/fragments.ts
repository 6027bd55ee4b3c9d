// IP fragment reassembly. Not hot, since TCP avoids fragmentation.

const MAX_PACKET_BYTES = 64 << 10
const MAX_AGE_US = 30_000_000
const MAX_PACKETS = 1_000
const MAX_PARTS = 1_000

interface Packet {
  readonly parts: { readonly offset: number; readonly data: Buffer }[]
  readonly startedAt: number
  /** Total size of the parts so far. */
  bytes: number
  /** Size of the whole packet; infinite until its last fragment arrives. */
  length: number
}

export class Fragments {
  readonly #packets = new Map<string, Packet>()

  /** Returns the addresses followed by the reassembled payload, if this fragment completes the packet. */
  add(
    key: string,
    addresses: Buffer,
    data: Buffer,
    offset: number,
    isLast: boolean,
    at: number,
  ): Buffer | undefined {
    this.#forgetOld(at)
    const packet = this.#packets.get(key) ?? this.#begin(key, at)
    const end = offset + data.length
    if (end > MAX_PACKET_BYTES || packet.parts.length === MAX_PARTS) {
      this.#packets.delete(key)
      return undefined
    }
    packet.parts.push({ offset, data: Buffer.from(data) })
    packet.bytes += data.length
    if (isLast) packet.length = end
    if (packet.bytes < packet.length) return undefined
    const whole = join(packet, addresses)
    if (whole !== undefined) this.#packets.delete(key)
    return whole
  }

  #begin(key: string, at: number): Packet {
    const packet = { parts: [], startedAt: at, bytes: 0, length: Infinity }
    this.#packets.set(key, packet)
    return packet
  }

  #forgetOld(at: number): void {
    for (const [key, { startedAt }] of this.#packets) {
      if (at - startedAt < MAX_AGE_US && this.#packets.size < MAX_PACKETS) return
      this.#packets.delete(key)
    }
  }
}

function join({ parts, length }: Packet, addresses: Buffer): Buffer | undefined {
  const whole = Buffer.alloc(addresses.length + length)
  addresses.copy(whole)
  let reached = 0
  for (const { offset, data } of parts.toSorted((a, b) => a.offset - b.offset)) {
    if (offset > reached) return undefined
    data.copy(whole, addresses.length + offset)
    reached = Math.max(reached, offset + data.length)
  }
  return reached === length ? whole : undefined
}
