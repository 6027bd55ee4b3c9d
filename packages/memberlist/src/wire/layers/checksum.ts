import { crc32 } from 'node:zlib'

import { MessageType } from '../constants.ts'
import { WireError } from '../wire-error.ts'

const HEADER_BYTES = 5

// checksummed => type(12)  CRC-32/IEEE of the message(uint32)  message
export function withChecksum(message: Uint8Array): Buffer {
  const whole = Buffer.allocUnsafe(HEADER_BYTES + message.length)
  whole[0] = MessageType.checksummed
  whole.writeUInt32BE(crc32(message), 1)
  whole.set(message, HEADER_BYTES)
  return whole
}

/**
 * Verifies and strips the checksum. A message without one is returned unchanged.
 *
 * @throws {WireError}
 */
export function checkedMessage(message: Buffer): Buffer {
  if (message[0] !== MessageType.checksummed) return message
  if (message.length < HEADER_BYTES) throw new WireError('a checksum is truncated')
  const checked = message.subarray(HEADER_BYTES)
  if (crc32(checked) !== message.readUInt32BE(1)) throw new WireError('checksum mismatch')
  return checked
}
