import { encodeCompound } from '../../wire/layers/compound.ts'
import { COMPOUND_PART_BYTES, PROTOCOL_WITH_CHECKSUM } from '../../wire/constants.ts'
import type { PacketCodec } from '../../wire/packet.ts'
import type { Counters } from '../counters.ts'
import type { Endpoint, Network } from '../environment.ts'
import type { MemberRecord } from '../members/member.ts'
import type { Broadcasts } from './broadcasts.ts'

export class Sender {
  readonly #network: Network
  readonly #codec: PacketCodec
  readonly #broadcasts: Broadcasts
  readonly #counters: Counters

  constructor(network: Network, codec: PacketCodec, broadcasts: Broadcasts, counters: Counters) {
    this.#network = network
    this.#codec = codec
    this.#broadcasts = broadcasts
    this.#counters = counters
  }

  /**
   * Sends a message, and piggybacks as many queued broadcasts as fit. A member that died or left
   * gets none: another cluster may have its address by now, and a single `alive` would merge the
   * two.
   */
  send(message: Buffer, to: MemberRecord): void {
    if (to.isGone) return this.sendAlone(message, to)
    const room = this.#codec.room - message.length - COMPOUND_PART_BYTES
    const others = this.#broadcasts.take(room, 1)
    const whole = others.length === 0 ? message : encodeCompound([message, ...others])
    this.#sendPacket(whole, to, false)
  }

  /** Sends a message without piggybacking. */
  sendAlone(message: Buffer, to: Endpoint): void {
    this.#sendPacket(message, to, false)
  }

  /** Sends messages in one packet, with a checksum if the member supports it. */
  sendTo(member: MemberRecord, messages: readonly Buffer[]): void {
    const whole = messages.length === 1 ? messages[0]! : encodeCompound(messages)
    this.#sendPacket(whole, member, member.maxProtocol >= PROTOCOL_WITH_CHECKSUM)
  }

  /** Sends queued broadcasts, and returns whether there were any. */
  gossipTo(member: MemberRecord): boolean {
    const messages = this.#broadcasts.take(this.#codec.room)
    if (messages.length === 0) return false
    this.sendTo(member, messages)
    return true
  }

  #sendPacket(message: Buffer, to: Endpoint, isChecked: boolean): void {
    const packet = this.#codec.seal(message, isChecked)
    this.#counters.packetsOut++
    this.#counters.packetBytesOut += packet.length
    this.#network.send(packet, to)
  }
}
