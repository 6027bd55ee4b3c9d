// stream => [label, only from the dialer]  encrypted( [compressed]( message ) )
//
// encrypted stream => type(10)  length(uint32)  payload, as in encryption.ts. Type and length are
// authenticated too.

import { compress } from './layers/compression.ts'
import { MAX_ENCRYPTED_STREAM_BYTES, MAX_INFLATED_STREAM_BYTES, MessageType } from './constants.ts'
import { decrypt, encrypt, ENCRYPTION_BYTES } from './layers/encryption.ts'
import type { Envelope } from './envelope.ts'
import { encodeLabel, checkLabel } from './layers/label.ts'
import { type StreamMessage, StreamMessageReader } from './messages/stream-messages.ts'
import { WireError } from './wire-error.ts'

const HEADER_BYTES = 5
const FIRST_BYTES = 4_096

function encryptedHeader(length: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES)
  header[0] = MessageType.encrypted
  header.writeUInt32BE(length, 1)
  return header
}

/** @param isDialer whether this node opened the connection, and so must send the label */
export function sealStream(message: Buffer, envelope: Envelope, isDialer: boolean): Buffer {
  const { label, keyring, compresses, verifyOutgoing } = envelope
  const before = isDialer ? encodeLabel(label) : Buffer.alloc(0)
  const text = compresses ? compress(message) : message
  if (keyring.isEmpty || !verifyOutgoing) return Buffer.concat([before, text])
  const header = encryptedHeader(text.length + ENCRYPTION_BYTES)
  const payload = encrypt(text, keyring.keys[0]!, Buffer.concat([header, label]))
  return Buffer.concat([before, header, payload])
}

/** Reads what a peer sends on one connection. */
export class StreamReader {
  readonly #envelope: Envelope
  readonly #message = new StreamMessageReader()
  #bytes: Buffer = Buffer.alloc(0)
  #length = 0
  /** Where the label ends. */
  #start: number | undefined

  /**
   * @param isDialer whether this node opened the connection, in which case the input has no label
   */
  constructor(envelope: Envelope, isDialer: boolean) {
    this.#envelope = envelope
    if (isDialer) this.#start = 0
  }

  /** Whether any bytes have arrived. */
  get hasBegun(): boolean {
    return this.#length > 0
  }

  /**
   * Takes the next bytes.
   *
   * @returns the message, once it is complete
   * @throws {WireError} if the input is invalid
   */
  push(chunk: Uint8Array): StreamMessage | undefined {
    this.#append(chunk)
    const bytes = this.#bytes.subarray(0, this.#length)
    this.#start ??= checkLabel(bytes, this.#envelope)
    if (this.#start === undefined || this.#start === bytes.length) return undefined
    const rest = bytes.subarray(this.#start)
    if (rest[0] === MessageType.encrypted) return this.#readEncrypted(rest)
    if (!this.#envelope.keyring.isEmpty && this.#envelope.verifyIncoming) {
      throw new WireError('encryption is configured but remote state is not encrypted')
    }
    return this.#message.read(rest)
  }

  #readEncrypted(bytes: Buffer): StreamMessage | undefined {
    const { keyring, label } = this.#envelope
    if (keyring.isEmpty) {
      throw new WireError('remote state is encrypted and encryption is not configured')
    }
    if (bytes.length < HEADER_BYTES) return undefined
    const length = bytes.readUInt32BE(1)
    if (length > MAX_ENCRYPTED_STREAM_BYTES) {
      throw new WireError(`${length} encrypted bytes > ${MAX_ENCRYPTED_STREAM_BYTES}`)
    }
    if (bytes.length < HEADER_BYTES + length) return undefined
    const payload = bytes.subarray(HEADER_BYTES, HEADER_BYTES + length)
    const extra = Buffer.concat([bytes.subarray(0, HEADER_BYTES), label])
    const message = this.#message.read(decrypt(payload, keyring.keys, extra))
    if (message === undefined) throw new WireError('an encrypted message is truncated')
    return message
  }

  #append(chunk: Uint8Array): void {
    const needed = this.#length + chunk.length
    if (needed > MAX_INFLATED_STREAM_BYTES) {
      throw new WireError(`a stream of over ${MAX_INFLATED_STREAM_BYTES} bytes`)
    }
    if (needed > this.#bytes.length) {
      const larger = Buffer.allocUnsafe(Math.max(needed, 2 * this.#bytes.length, FIRST_BYTES))
      larger.set(this.#bytes.subarray(0, this.#length))
      this.#bytes = larger
    }
    this.#bytes.set(chunk, this.#length)
    this.#length = needed
  }
}
