import { constants, createInflateRaw, type InflateRaw } from 'node:zlib'

import type { Layer, Reader } from '../reader.ts'

/**
 * The internals that Node's synchronous zlib functions use. `_processChunk` closes the handle, which is suppressed
 * here.
 */
interface Synchronous extends InflateRaw {
  _handle: { close: () => void } | null
  _processChunk(chunk: Buffer, flush: number): Buffer
}

/**
 * Decompresses one direction of raw DEFLATE. The stream cannot be resumed after a hole, since it refers to earlier
 * data.
 */
export class DeflateLayer implements Layer {
  readonly encoding = 'deflate'
  skippedBytes = 0
  readonly #reader: Reader
  readonly #inflate: Synchronous
  #isBroken = false

  constructor(reader: Reader, maxBytes: number) {
    this.#reader = reader
    this.#inflate = createInflateRaw({ maxOutputLength: maxBytes }) as Synchronous
  }

  read(bytes: Buffer, at: number): void {
    const plain = this.#isBroken ? undefined : this.#decompress(bytes)
    if (plain === undefined) {
      this.skippedBytes += bytes.length
      this.skip(bytes.length, at)
    } else if (plain.length > 0) this.#reader.read(plain, at)
  }

  skip(_length: number, at: number): void {
    if (this.#isBroken) return
    this.close()
    this.#reader.lose(at)
  }

  /** Frees zlib's native window now instead of at a much later garbage collection. */
  close(): void {
    // After an error the stream considers itself closed.
    if (!this.#isBroken) this.#inflate._handle?.close()
    this.#isBroken = true
  }

  #decompress(bytes: Buffer): Buffer | undefined {
    const inflate = this.#inflate
    const handle = inflate._handle!
    const { close } = handle
    handle.close = () => {}
    try {
      return inflate._processChunk(bytes, constants.Z_SYNC_FLUSH)
    } catch {
      return undefined
    } finally {
      handle.close = close
      inflate._handle = handle
      // Each call adds an error listener, and a thrown error is also emitted later.
      inflate.removeAllListeners('error').on('error', ignore)
    }
  }
}

function ignore(): void {}
