// Recognises compression and TLS on a connection whose IDENTIFY was not captured.

import type { OpaqueEncoding } from '../../account.ts'
import { chunkBytesAt, isChunk } from '../layers/snappy-layer.ts'

/** The empty stored block that ends every flush. */
const DEFLATE_FLUSH = 0x0000_ffff
/** The type and version of an application data record, from TLS 1.2 on. */
const TLS_DATA = 0x17_0303
/** How many unfinished snappy chunks are followed at once. */
const MAX_CANDIDATES = 8

/** Looks only at the ends of segments, where writes begin and end, because a body may be compressed too. */
export class EncodingProbe {
  /** The encoding that the latest recognised segment suggested. */
  encoding: OpaqueEncoding | undefined
  /** How many recognised segments in a row suggested it. */
  matches = 0
  /** Each begins at the start of a segment, with what may be the header of a snappy chunk. */
  #candidates: Buffer[] = []

  /** Returns the bytes from the start of a valid snappy chunk to the end of this segment, if there is one. */
  read(segment: Buffer): Buffer | undefined {
    const begun = this.#candidates.map((earlier) => Buffer.concat([earlier, segment]))
    if (chunkBytesAt(segment, 0) > 0) begun.push(Buffer.from(segment))
    const snappy = begun.find((bytes) => isChunk(bytes, 0))
    if (snappy !== undefined) return snappy
    const unfinished = begun.filter((bytes) => chunkBytesAt(bytes, 0) > bytes.length)
    this.#candidates = unfinished.slice(-MAX_CANDIDATES)
    const encoding = encodingOf(segment)
    if (encoding === undefined) return undefined
    this.matches = encoding === this.encoding ? this.matches + 1 : 1
    this.encoding = encoding
    return undefined
  }
}

function encodingOf(segment: Buffer): OpaqueEncoding | undefined {
  // Go sends the end of a flush as a segment of its own.
  if (segment.length < 4) return undefined
  if (segment.readUIntBE(0, 3) === TLS_DATA) return 'tls'
  return segment.readUInt32BE(segment.length - 4) === DEFLATE_FLUSH ? 'deflate' : undefined
}
