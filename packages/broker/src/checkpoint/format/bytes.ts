import { crc32c } from '@node-rs/crc32'

import { writeUint64 } from '../../log/batch.ts'
import type { Steps } from '../../base/steps.ts'
import { CRC_OFFSET, FLAGS_OFFSET } from './contents.ts'

const MIN_PART_BYTES = 256
const MAX_PART_BYTES = 1024 * 1024
/** The longest number: a varint of 53 bits, or a uint64. */
const MAX_NUMBER_BYTES = 8
const NO_BYTES = Buffer.alloc(0)

/** Writes numbers into a list of buffers, so that growing copies nothing. */
export class PartWriter {
  readonly #full: Buffer[] = []
  #fullBytes = 0
  #part = NO_BYTES
  #at = 0

  get length(): number {
    return this.#fullBytes + this.#at
  }

  get parts(): Buffer[] {
    return this.#at === 0 ? this.#full : [...this.#full, this.#part.subarray(0, this.#at)]
  }

  uint32(value: number): void {
    this.#makeRoom()
    this.#at = this.#part.writeUInt32BE(value, this.#at)
  }

  uint64(value: number): void {
    this.#makeRoom()
    writeUint64(this.#part, this.#at, value)
    this.#at += 8
  }

  /** Seven bits per byte, the lowest first. The high bit means that another byte follows. */
  varint(value: number): void {
    this.#makeRoom()
    let rest = value
    for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) this.#part[this.#at++] = rest | 0x80
    this.#part[this.#at++] = rest
  }

  #makeRoom(): void {
    if (this.#at + MAX_NUMBER_BYTES <= this.#part.length) return
    if (this.#at > 0) this.#full.push(this.#part.subarray(0, this.#at))
    this.#fullBytes += this.#at
    const bytes = Math.min(Math.max(this.#fullBytes, MIN_PART_BYTES), MAX_PART_BYTES)
    this.#part = Buffer.allocUnsafe(bytes)
    this.#at = 0
  }
}

export class VarintReader {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get hasMore(): boolean {
    return this.#at < this.#bytes.length
  }

  next(): number {
    let value = 0
    for (let scale = 1; this.hasMore; scale *= 0x80) {
      const byte = this.#bytes[this.#at++]!
      value += (byte & 0x7f) * scale
      if (byte < 0x80) break
    }
    return value
  }
}

/** Writes the CRC into the header, and returns it with the parts that follow. */
export function* sealInSteps(
  header: Buffer,
  sections: readonly PartWriter[],
): Steps<readonly Uint8Array[]> {
  const parts: Buffer[] = []
  for (const section of sections) if (section.length > 0) parts.push(...section.parts)
  let crc = crc32c(header.subarray(FLAGS_OFFSET))
  for (const part of parts) {
    crc = crc32c(part, crc)
    if (part.length > MAX_PART_BYTES / 2) yield
  }
  header.writeUInt32BE(crc, CRC_OFFSET)
  return [header, ...parts]
}
