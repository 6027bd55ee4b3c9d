import { SnappyDecoder } from '@tsq/protocol'

import type { Layer, Reader } from '../reader.ts'
import { codec } from './snappy-codec.ts'

/** The stream identifier. Later chunks do not depend on earlier ones. */
const IDENTIFIER = Buffer.from('\xff\x06\0\0sNaPpY', 'latin1')
const HEADER_BYTES = 4
const CRC_BYTES = 4
/** 64 KiB of data that grew when compressed. */
const MAX_CHUNK_BYTES = 77_000
/** Type 0 is a compressed chunk, and type 1 a plain one. */
const LAST_DATA_TYPE = 1
const NO_BYTES = Buffer.alloc(0)

/** One direction in snappy's framing. After missing bytes it continues with the next chunk whose checksum is right. */
export class SnappyLayer implements Layer {
  skippedBytes = 0
  /** The bytes of an unfinished chunk. */
  pendingBytes = 0
  readonly #reader: Reader
  /** Undefined during a search for the next chunk. */
  #decoder: SnappyDecoder | undefined
  /** The end of what was searched, from the first possible chunk that is unfinished. */
  #searched: Buffer = NO_BYTES

  /** @param isMidStream whether the stream identifier has passed already */
  constructor(reader: Reader, isMidStream = false) {
    this.#reader = reader
    this.#decoder = isMidStream ? decoderAtChunk() : new SnappyDecoder(codec)
  }

  read(segment: Buffer, at: number): void {
    let bytes = this.#decoder === undefined ? this.#search(segment) : segment
    let isWhole = false
    const onPlain = (plain: Buffer): boolean => {
      isWhole = true
      this.#reader.read(plain, at)
      return false
    }
    while (bytes.length > 0) {
      isWhole = false
      let used: number
      try {
        used = this.#decoder!.decode(bytes, onPlain)
      } catch (error) {
        // The reader's own errors are not damage.
        if (isWhole) throw error
        this.pendingBytes += bytes.length
        this.skip(0, at)
        return
      }
      this.pendingBytes = isWhole ? 0 : this.pendingBytes + used
      bytes = used === bytes.length ? NO_BYTES : bytes.subarray(used)
    }
  }

  skip(_length: number, at: number): void {
    this.skippedBytes += this.pendingBytes
    this.pendingBytes = 0
    this.#decoder = undefined
    this.#searched = NO_BYTES
    this.#reader.lose(at)
  }

  /** Returns the bytes from the first valid chunk on. A chunk can span many segments. */
  #search(segment: Buffer): Buffer {
    const checked = this.#searched.length
    const bytes = Buffer.concat([this.#searched, segment])
    this.skippedBytes += segment.length
    let unfinished = Math.max(0, bytes.length - HEADER_BYTES + 1)
    for (let from = 0; from + HEADER_BYTES <= bytes.length; from++) {
      const length = chunkBytesAt(bytes, from)
      if (length === 0 || from + length <= checked) continue
      if (from + length > bytes.length) unfinished = Math.min(unfinished, from)
      else if (isChunk(bytes, from)) {
        this.#decoder = decoderAtChunk()
        this.#searched = NO_BYTES
        this.skippedBytes -= bytes.length - from
        return bytes.subarray(from)
      }
    }
    this.#searched = bytes.subarray(unfinished)
    return NO_BYTES
  }
}

/** A decoder that has seen the beginning of a stream. */
function decoderAtChunk(): SnappyDecoder {
  const decoder = new SnappyDecoder(codec)
  decoder.decode(IDENTIFIER, () => true)
  return decoder
}

/** The length of the data chunk whose header could be there; 0 if there is none. */
export function chunkBytesAt(bytes: Buffer, from: number): number {
  if (from + HEADER_BYTES > bytes.length || bytes[from]! > LAST_DATA_TYPE) return 0
  const length = HEADER_BYTES + bytes.readUIntLE(from + 1, 3)
  return length > HEADER_BYTES + CRC_BYTES && length <= MAX_CHUNK_BYTES ? length : 0
}

/** Whether a whole chunk with the right checksum is there. */
export function isChunk(bytes: Buffer, from: number): boolean {
  const end = from + chunkBytesAt(bytes, from)
  if (end === from || end > bytes.length) return false
  try {
    decoderAtChunk().decode(bytes.subarray(from, end), () => true)
    return true
  } catch {
    return false
  }
}
