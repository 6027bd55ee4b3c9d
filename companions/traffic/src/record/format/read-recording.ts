import { openBlock } from './block.ts'
import { BLOCK_HEADER_BYTES, BLOCK_MAGIC, FILE_MAGIC, type RecordingHeader } from './format.ts'
import { type Records, recordsOf } from './recorded.ts'

/** A larger length means damage: nsqd accepts no body near this size. */
const MAX_BLOCK_BYTES = 128 * 1024 * 1024
const MAX_HEADER_BYTES = 1024 * 1024

/** The file is not a recording, or its header is damaged. */
export class RecordingError extends Error {
  override readonly name = 'RecordingError'
  readonly code = 'ERR_RECORDING'
}

export function isRecording(start: Buffer): boolean {
  return start.toString('latin1', 0, FILE_MAGIC.length) === FILE_MAGIC
}

/**
 * Reads a recording, and skips damaged blocks.
 *
 * @param pieces the bytes of the file
 * @param onHeader called first
 * @returns the records of each block in turn. Bodies belong to the caller.
 * @throws {RecordingError}
 */
export async function* readRecording(
  pieces: AsyncIterable<Buffer>,
  onHeader: (header: RecordingHeader) => void = () => {},
): AsyncGenerator<Records> {
  const scanner = new BlockScanner()
  let start: Buffer | undefined = Buffer.alloc(0)
  for await (const piece of pieces) {
    if (start === undefined) {
      yield* scanner.read(piece, false)
      continue
    }
    start = Buffer.concat([start, piece])
    const header = readHeader(start)
    if (header === undefined) continue
    onHeader(header.value)
    scanner.offset = header.bytes
    yield* scanner.read(start.subarray(header.bytes), false)
    start = undefined
  }
  if (start !== undefined) throw new RecordingError('truncated inside its header')
  yield* scanner.read(Buffer.alloc(0), true)
}

/** Finds whole blocks. */
class BlockScanner {
  /** Where `#unread` begins in the file. */
  offset = 0
  #unread: Buffer = Buffer.alloc(0)
  /** The start of the current damaged range; -1 if there is none. */
  #damagedFrom = -1;

  *read(piece: Buffer, isEnd: boolean): Generator<Records> {
    // Only a block that spans two pieces is copied.
    const missing = blockBytes(this.#unread) - this.#unread.length
    if (missing > 0 && missing < piece.length) {
      yield* this.#scan(piece.subarray(0, missing), false)
      yield* this.#scan(piece.subarray(missing), isEnd)
    } else yield* this.#scan(piece, isEnd)
  }

  *#scan(piece: Buffer, isEnd: boolean): Generator<Records> {
    this.#unread = this.#unread.length === 0 ? piece : Buffer.concat([this.#unread, piece])
    while (this.#unread.length > 0) {
      const bytes = blockBytes(this.#unread)
      const isThere = bytes > 0 && bytes <= this.#unread.length
      if (!isThere && bytes !== -1 && !isEnd) return
      const records = isThere ? openBlock(this.#unread.subarray(0, bytes)) : undefined
      if (records === undefined) {
        this.#stepOver(isEnd)
        if (!isEnd && this.#unread.length < BLOCK_MAGIC.length) return
        continue
      }
      yield* this.#damage(false)
      yield records
      this.#advance(bytes)
    }
    if (isEnd) yield* this.#damage(true)
  }

  /** Skips to where the next block may begin. */
  #stepOver(isEnd: boolean): void {
    if (this.#damagedFrom === -1) this.#damagedFrom = this.offset
    const next = this.#unread.indexOf(BLOCK_MAGIC, 1)
    // The buffer may end with the start of the next block's magic.
    const kept = isEnd ? 0 : BLOCK_MAGIC.length - 1
    this.#advance(next === -1 ? Math.max(1, this.#unread.length - kept) : next)
  }

  #advance(bytes: number): void {
    this.#unread = this.#unread.subarray(bytes)
    this.offset += bytes
  }

  *#damage(isTail: boolean): Generator<Records> {
    const offset = this.#damagedFrom
    if (offset === -1) return
    this.#damagedFrom = -1
    yield recordsOf([{ kind: 'damage', offset, bytes: this.offset - offset, isTail }])
  }
}

function readHeader(start: Buffer): { value: RecordingHeader; bytes: number } | undefined {
  const at = FILE_MAGIC.length + 4
  if (start.length < at) return undefined
  if (!isRecording(start)) throw new RecordingError('not a recording')
  const length = start.readUInt32LE(FILE_MAGIC.length)
  if (length > MAX_HEADER_BYTES) throw new RecordingError('damaged header')
  if (start.length < at + length) return undefined
  try {
    const value = JSON.parse(start.toString('utf8', at, at + length)) as RecordingHeader
    return { value, bytes: at + length }
  } catch (cause) {
    throw new RecordingError('damaged header', { cause })
  }
}

/** The size of the block at the start of `bytes`: 0 if its header is incomplete, and -1 if that is invalid. */
function blockBytes(bytes: Buffer): number {
  if (bytes.length < BLOCK_HEADER_BYTES) return 0
  if (!bytes.subarray(0, BLOCK_MAGIC.length).equals(BLOCK_MAGIC)) return -1
  const length = bytes.readUInt32LE(4)
  if (length > MAX_BLOCK_BYTES) return -1
  return BLOCK_HEADER_BYTES + length
}
