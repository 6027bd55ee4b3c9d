import {
  constants,
  createDeflateRaw,
  createInflateRaw,
  type DeflateRaw,
  type InflateRaw,
} from 'node:zlib'

import { type Above, type Below, joinSmall, type Layer } from './layer.ts'

/** Pieces are joined up to this size and compressed together. */
const JOIN_BYTES = 64 * 1024
/** Output of one step of compressing or decompressing. */
const STEP_BYTES = 32 * 1024
/** The socket is not read while more compressed bytes than this wait to be decompressed. */
const MAX_WAITING_BYTES = 256 * 1024

/**
 * Raw deflate, without zlib's header. It runs on the thread pool, so data is buffered here. Output is bounded by one turn's
 * data, since the session sends no more until that is written. Input is bounded by MAX_WAITING_BYTES. Decompressed data is
 * passed on in steps, so a small input cannot expand to much memory.
 */
export class DeflateLayer implements Layer {
  readonly name = 'deflate'
  readonly #below: Below
  readonly #above: Above
  readonly #deflate: DeflateRaw
  readonly #inflate: InflateRaw
  /** The callback of each unfinished `write`, oldest first. */
  #unwritten: (() => void)[] = []
  /** How many of these writes have been compressed completely. */
  #compressed = 0
  /** Compressed pieces not yet written to the socket. */
  #unsentPieces = 0
  #isFull = false
  #isEnding = false
  #isClosed = false
  readonly #onCompressed = (): void => {
    this.#compressed += 1
    this.#reportWritten()
  }
  readonly #onPieceSent = (): void => {
    this.#unsentPieces -= 1
    this.#reportWritten()
  }

  constructor(below: Below, above: Above, level: number) {
    this.#below = below
    this.#above = above
    const { Z_SYNC_FLUSH } = constants
    // Every write flushes, because a separate flush would be a second trip to the thread pool.
    this.#deflate = createDeflateRaw({ level, flush: Z_SYNC_FLUSH, chunkSize: STEP_BYTES })
    this.#deflate.on('data', (bytes: Buffer) => this.#send(bytes))
    this.#deflate.on('error', (error) => this.#fail(error.message))
    this.#inflate = createInflateRaw({
      flush: Z_SYNC_FLUSH,
      finishFlush: Z_SYNC_FLUSH,
      chunkSize: STEP_BYTES,
    })
    this.#inflate.on('data', (bytes: Buffer) => {
      if (!this.#isClosed) above.onBytes(bytes)
    })
    this.#inflate.on('end', () => {
      if (!this.#isClosed) above.onEnd()
    })
    this.#inflate.on('error', (error) => this.#fail(error.message))
  }

  get pendingBytes(): number {
    return this.#unwritten.length
  }

  get bufferedBytes(): number {
    const inflate = this.#inflate
    return inflate.writableLength + inflate.readableLength + this.#deflate.writableLength
  }

  write(pieces: readonly Uint8Array[], written: () => void): void {
    if (this.#isClosed) {
      written()
      return
    }
    this.#unwritten.push(written)
    const joined = joinSmall(pieces, JOIN_BYTES)
    const last = joined.pop()
    for (const piece of joined) this.#deflate.write(piece)
    this.#deflate.write(last, this.#onCompressed)
  }

  #send(bytes: Buffer): void {
    if (this.#isClosed) return
    this.#unsentPieces += 1
    this.#below.write([bytes], this.#onPieceSent)
  }

  #reportWritten(): void {
    if (this.#isClosed || this.#unsentPieces > 0) return
    while (this.#compressed > 0) {
      this.#compressed -= 1
      this.#unwritten.shift()!()
    }
    const isIdle = this.#unwritten.length === 0 && this.#deflate.readableLength === 0
    if (this.#isEnding && isIdle) this.#below.end()
  }

  receive(bytes: Buffer): void {
    const inflate = this.#inflate
    if (this.#isClosed || inflate.destroyed || inflate.writableEnded) return
    inflate.write(Buffer.from(bytes), () => this.#setFull(false))
    if (inflate.writableLength > MAX_WAITING_BYTES) this.#setFull(true)
  }

  #setFull(isFull: boolean): void {
    if (this.#isClosed || this.#isFull === isFull) return
    if (!isFull && this.#inflate.writableLength > MAX_WAITING_BYTES / 2) return
    this.#isFull = isFull
    this.#below.setFull(isFull)
  }

  /** Bytes already received are decompressed and handed on before the session learns of the end. */
  receiveEnd(): void {
    if (!this.#inflate.destroyed) this.#inflate.end()
  }

  setPaused(isPaused: boolean): void {
    if (isPaused) this.#inflate.pause()
    else this.#inflate.resume()
  }

  end(): void {
    this.#isEnding = true
    this.#reportWritten()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#deflate.destroy()
    this.#inflate.destroy()
    const unwritten = this.#unwritten
    this.#unwritten = []
    for (const written of unwritten) written()
  }

  #fail(why: string): void {
    if (!this.#isClosed) this.#above.onBroken(`deflate: ${why}`)
  }
}
