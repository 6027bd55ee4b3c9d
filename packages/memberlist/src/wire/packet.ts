// packet => [label]  encrypted( [checksummed]( [compressed]( message or compound ) ) )

import { checkedMessage, withChecksum } from './layers/checksum.ts'
import { compress, decompress } from './layers/compression.ts'
import { decodeCompound } from './layers/compound.ts'
import {
  COMPOUND_HEADER_BYTES,
  MAX_INFLATED_PACKET_BYTES,
  MessageType,
  PACKET_BYTES,
} from './constants.ts'
import { decrypt, encrypt, ENCRYPTION_BYTES } from './layers/encryption.ts'
import type { Envelope } from './envelope.ts'
import { encodeLabel, checkLabel } from './layers/label.ts'
import { WireError } from './wire-error.ts'

/** Smaller messages do not benefit from compression. */
const MIN_COMPRESSED_BYTES = 64
const MAX_NESTING = 8

export class PacketCodec {
  readonly #envelope: Envelope
  readonly #label: Buffer

  constructor(envelope: Envelope) {
    this.#envelope = envelope
    this.#label = encodeLabel(envelope.label)
  }

  /** The bytes available for the parts of a compound message. */
  get room(): number {
    const encryption = this.#encrypts ? ENCRYPTION_BYTES : 0
    return PACKET_BYTES - COMPOUND_HEADER_BYTES - this.#label.length - encryption
  }

  get #encrypts(): boolean {
    return this.#envelope.verifyOutgoing && !this.#envelope.keyring.isEmpty
  }

  /** @param isChecked whether to add a checksum, which old members do not support */
  seal(message: Buffer, isChecked: boolean): Buffer {
    const { compresses, keyring, label } = this.#envelope
    let sealed = message
    if (compresses && message.length >= MIN_COMPRESSED_BYTES) {
      const compressed = compress(message)
      if (compressed.length < message.length) sealed = compressed
    }
    if (isChecked) sealed = withChecksum(sealed)
    if (this.#encrypts) sealed = encrypt(sealed, keyring.keys[0]!, label)
    return this.#label.length === 0 ? sealed : Buffer.concat([this.#label, sealed])
  }

  /**
   * Returns the messages in a packet, as views into it or into its decompressed data.
   *
   * @throws {WireError} if the packet is invalid
   */
  open(packet: Buffer): Buffer[] {
    const start = checkLabel(packet, this.#envelope)
    if (start === undefined) throw new WireError('a packet ends within its label')
    const messages: Buffer[] = []
    unfold(checkedMessage(this.#decrypt(packet.subarray(start))), messages, {
      inflated: 0,
      depth: 0,
    })
    return messages
  }

  #decrypt(payload: Buffer): Buffer {
    const { keyring, verifyIncoming, label } = this.#envelope
    if (keyring.isEmpty) return payload
    try {
      return decrypt(payload, keyring.keys, label)
    } catch (error) {
      if (verifyIncoming) throw error
      return payload
    }
  }
}

interface Unfolding {
  /** The bytes decompressed from this packet so far. */
  inflated: number
  depth: number
}

function unfold(message: Buffer, into: Buffer[], state: Unfolding): void {
  if (message.length === 0) throw new WireError('a message is empty')
  const type = message[0]
  if (type !== MessageType.compound && type !== MessageType.compressed) {
    into.push(message)
    return
  }
  if (state.depth === MAX_NESTING) throw new WireError(`nested more than ${MAX_NESTING} deep`)
  state.depth++
  if (type === MessageType.compressed) {
    const inflated = decompress(message, MAX_INFLATED_PACKET_BYTES - state.inflated)
    state.inflated += inflated.length
    unfold(inflated, into, state)
  } else {
    // Complete parts are used even if later ones were truncated.
    for (const part of decodeCompound(message).parts) unfold(part, into, state)
  }
  state.depth--
}
