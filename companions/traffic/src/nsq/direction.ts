import type { CaptureAccount, OpaqueEncoding } from '../account.ts'
import type { StreamEnd, StreamListener } from '../tcp/stream.ts'
import { EncodingProbe } from './resync/encoding-probe.ts'
import { SnappyLayer } from './layers/snappy-layer.ts'
import type { Layer, Reader } from './reader.ts'

export interface DirectionWatcher {
  /** Called before bytes are read. */
  onTime(at: number): void
  onHole(length: number, at: number): void
  /** Called when a direction that is being guessed looks compressed or encrypted. */
  onOpaque(encoding: OpaqueEncoding, matches: number): void
  onEnd(at: number, how: StreamEnd): void
}

/** A client sends very little while it waits for the response to IDENTIFY. */
const MAX_HELD_BYTES = 1024 * 1024

/** One direction of a connection. Passes bytes through its TLS and compression layers to the reader. */
export class Direction implements StreamListener {
  /** Bytes so far, missing ones included. */
  bytesSeen = 0
  #missingBytes = 0
  /** Bytes that were held for too long. */
  #droppedBytes = 0
  /** Exists while the reader guesses. */
  #probe: EncodingProbe | undefined
  readonly #reader: Reader
  readonly #watcher: DirectionWatcher
  /** TLS, below everything else. */
  #tls: Layer | undefined
  #layer: Layer | undefined
  /** Bytes that arrived while the reader was stopped. */
  readonly #held: Buffer[] = []
  #heldBytes = 0

  constructor(reader: Reader, watcher: DirectionWatcher) {
    this.#reader = reader
    this.#watcher = watcher
  }

  get hasLayer(): boolean {
    return this.#layer !== undefined
  }

  bytes(view: Uint8Array, at: number): void {
    this.#watcher.onTime(at)
    this.bytesSeen += view.length
    this.#receive(
      Buffer.isBuffer(view) ? view : Buffer.from(view.buffer, view.byteOffset, view.length),
      at,
    )
  }

  hole(length: number, at: number, isTimed = true): void {
    this.bytesSeen += length
    this.#missingBytes += length
    this.#watcher.onHole(length, at)
    if (this.#tls !== undefined) this.#tls.skip(length, at)
    else this.#miss(length, at, isTimed)
  }

  end(at: number, how: StreamEnd): void {
    this.#layer?.close?.()
    this.#watcher.onEnd(at, how)
  }

  /** Adds its bytes to the account, after its end. @param isClosed whether an end of the connection was captured */
  addTo(account: CaptureAccount, isClosed: boolean): void {
    const { undecodedBytes } = account
    const { cursor, isSure } = this.#reader
    let left = this.bytesSeen - this.#missingBytes
    const count = (reason: keyof typeof undecodedBytes, bytes = 0): void => {
      const counted = Math.min(left, Math.ceil(bytes))
      undecodedBytes[reason] += counted
      left -= counted
    }
    const unfinished = isClosed ? 'aborted' : 'partial'
    undecodedBytes.missing += this.#missingBytes
    count('skipped', this.#droppedBytes + this.#heldBytes)
    for (const layer of [this.#tls, this.#layer]) {
      count(layer?.encoding ?? 'skipped', layer?.skippedBytes)
      count(unfinished, layer?.pendingBytes)
    }
    // The reader counts decompressed bytes.
    const ratio = left < cursor.offset ? left / cursor.offset : 1
    const encoding = isSure || this.hasLayer ? undefined : this.#probe?.encoding
    count(encoding ?? 'skipped', cursor.skippedBytes * ratio)
    count(unfinished, cursor.pendingBytes * ratio)
    account.decodedBytes += left
  }

  /** The sink for decrypted bytes. */
  get inside(): Layer {
    return {
      read: (bytes, at) => this.#pass(bytes, at),
      skip: (length, at) => this.#miss(length, at, true),
    }
  }

  /** Passes held and future bytes through the TLS layer. */
  encrypt(tls: Layer, at: number): void {
    this.#tls = tls
    this.#heldBytes = 0
    for (const bytes of this.#held.splice(0)) tls.read(bytes, at)
  }

  /** Passes future bytes through the layer. Call it during a read, after stopping the reader. */
  begin(layer: Layer): void {
    this.#layer = layer
  }

  /** Resumes a reader that was stopped in an earlier read, through a layer if one is given. */
  resume(layer: Layer | undefined, at: number): void {
    this.#reader.isStopped = false
    this.#layer = layer
    for (const bytes of this.#held.splice(0)) this.#pass(bytes, at)
    this.#heldBytes = 0
  }

  #receive(bytes: Buffer, at: number): void {
    if (this.#tls !== undefined) this.#tls.read(bytes, at)
    else this.#pass(bytes, at)
  }

  #miss(length: number, at: number, isTimed: boolean): void {
    if (this.#layer !== undefined) this.#layer.skip(length, at)
    else if (this.#reader.isStopped) this.resume(undefined, at)
    else this.#reader.skip(length, at, isTimed)
  }

  #pass(bytes: Buffer, at: number): void {
    if (this.#layer === undefined && !this.#reader.isSure && this.#beginsSnappy(bytes, at)) return
    if (this.#layer !== undefined) {
      this.#layer.read(bytes, at)
      return
    }
    const tls = this.#tls
    const read = this.#reader.read(bytes, at)
    // A layer may have begun in the call.
    const isEncrypted = this.#tls !== tls
    if (isEncrypted || this.#layer !== undefined) this.#reader.isStopped = false
    if (read === bytes.length) return
    if (isEncrypted) this.#receive(bytes.subarray(read), at)
    else if (this.#reader.isStopped) this.#hold(bytes.subarray(read), at)
    else this.#pass(bytes.subarray(read), at)
  }

  /** A connection captured mid-stream may have negotiated compression or TLS before. */
  #beginsSnappy(bytes: Buffer, at: number): boolean {
    const probe = (this.#probe ??= new EncodingProbe())
    const { matches } = probe
    const chunks = probe.read(bytes)
    if (probe.matches !== matches) this.#watcher.onOpaque(probe.encoding!, probe.matches)
    if (chunks === undefined) return false
    this.#reader.lose(at)
    // The reader has seen the start of the first chunk as plain bytes.
    const { cursor } = this.#reader
    cursor.offset = Math.max(cursor.lostAt, cursor.offset - (chunks.length - bytes.length))
    this.#layer = new SnappyLayer(this.#reader, true)
    this.#layer.read(chunks, at)
    return true
  }

  #hold(bytes: Buffer, at: number): void {
    this.#held.push(Buffer.from(bytes))
    this.#heldBytes += bytes.length
    if (this.#heldBytes <= MAX_HELD_BYTES) return
    this.#held.length = 0
    this.#droppedBytes += this.#heldBytes
    this.#reader.lose(at)
    this.resume(undefined, at)
  }
}
