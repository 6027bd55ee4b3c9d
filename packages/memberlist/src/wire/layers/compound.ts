import {
  COMPOUND_HEADER_BYTES,
  COMPOUND_PART_BYTES,
  MAX_COMPOUND_PARTS,
  MessageType,
} from '../constants.ts'
import { WireError } from '../wire-error.ts'

// compound => type(7)  count(uint8)  count * length(uint16)  parts
export function encodeCompound(parts: readonly Uint8Array[]): Buffer {
  if (parts.length > MAX_COMPOUND_PARTS) {
    throw new RangeError(`${parts.length} parts > ${MAX_COMPOUND_PARTS}`)
  }
  const header = Buffer.allocUnsafe(COMPOUND_HEADER_BYTES + COMPOUND_PART_BYTES * parts.length)
  header[0] = MessageType.compound
  header[1] = parts.length
  for (const [i, { length }] of parts.entries()) {
    header.writeUInt16BE(length, COMPOUND_HEADER_BYTES + COMPOUND_PART_BYTES * i)
  }
  return Buffer.concat([header, ...parts])
}

export interface Compound {
  /** Views into the message. */
  readonly parts: readonly Buffer[]
  /** The number of parts lost to truncation. */
  readonly missing: number
}

/** @throws {WireError} if the header is truncated */
export function decodeCompound(message: Buffer): Compound {
  const count = message[1]
  const header = COMPOUND_HEADER_BYTES + COMPOUND_PART_BYTES * (count ?? 0)
  if (count === undefined || message.length < header) {
    throw new WireError('a compound message ends within its lengths')
  }
  const parts: Buffer[] = []
  let at = header
  for (let i = 0; i < count; i++) {
    const end = at + message.readUInt16BE(COMPOUND_HEADER_BYTES + COMPOUND_PART_BYTES * i)
    if (end > message.length) return { parts, missing: count - i }
    parts.push(message.subarray(at, end))
    at = end
  }
  return { parts, missing: 0 }
}
