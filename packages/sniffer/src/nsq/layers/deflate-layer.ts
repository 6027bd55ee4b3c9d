import { constants, createInflateRaw, type InflateRaw } from 'node:zlib'

import type { Layer, Reader } from '../direction.ts'

/** What Node's own synchronous functions call. It closes the stream behind it, which is prevented here. */
interface Synchronous extends InflateRaw {
  _handle: { close: () => void } | null
  _processChunk(chunk: Buffer, flush: number): Buffer
}

/**
 * One direction in raw DEFLATE. All of it depends on what came before, so nothing can be read any more once bytes are
 * missing.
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
    const plain = this.#isBroken ? undefined : this.#restore(bytes)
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

  /** Its window is no memory of JavaScript, which would wait long until it frees that. */
  close(): void {
    // After an error the stream takes itself for closed.
    if (!this.#isBroken) this.#inflate._handle?.close()
    this.#isBroken = true
  }

  #restore(bytes: Buffer): Buffer | undefined {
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
      // Each call adds a listener. What it throws is emitted once more later.
      inflate.removeAllListeners('error').on('error', ignore)
    }
  }
}

function ignore(): void {}
