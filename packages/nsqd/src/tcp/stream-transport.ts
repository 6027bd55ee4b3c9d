// Hot: every byte that a connection reads or writes passes through here.

import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'

import { descriptorOf, plainHost, type TlsAcceptor, writeGathered } from '@tsq/daemon'

import type {
  Compression,
  TlsInfo,
  Transport,
  TransportEvents,
  UpgradeEvents,
  Upgrades,
} from '../session/transport.ts'
import { tlsInfo } from '../tls/names.ts'
import { DeflateLayer } from './layers/deflate-layer.ts'
import type { Below, Layer } from './layers/layer.ts'
import { SnappyLayer } from './layers/snappy-layer.ts'
import { startReading } from './read-buffer.ts'
import { SteppedWrites } from './stepped-writes.ts'
import { UnsentSlices } from './unsent-slices.ts'

export interface StreamTransportOptions {
  /** Undefined where there is no TLS. */
  readonly tls?: TlsAcceptor | undefined
  /** Whether sockets are read into the shared buffer and written directly, rather than in Node's ordinary way. True by default. */
  readonly sharesReadBuffer?: boolean
}

/** A stream, with TLS and compression if they were negotiated. Usually a socket; within a process, one end of a loopback. */
export class StreamTransport implements Transport {
  readonly remoteHost: string
  readonly remotePort: number | undefined
  tls: TlsInfo | undefined
  readonly #options: StreamTransportOptions
  /** The accepted stream, or the TLS socket on top of it. */
  #stream: Duplex
  /** -1 unless `#stream` may be bypassed. */
  #descriptor = -1
  #layer: Layer | undefined
  /** Both are created when they are first needed. */
  #stepped: SteppedWrites | undefined
  #unsent: UnsentSlices | undefined
  #events!: TransportEvents
  /** The session has paused reading. */
  #isPaused = false
  /** The compression layer has as much as it may hold. */
  #isFull = false
  /** Incoming bytes are thrown away. */
  #isDiscarding = false

  /** @param accepted nothing has been read from it; a socket must be paused. */
  constructor(accepted: Duplex, options: StreamTransportOptions = {}) {
    this.#stream = accepted
    this.#options = options
    const { remoteAddress, remotePort } = accepted as Partial<Socket>
    this.remoteHost = plainHost(remoteAddress ?? '')
    this.remotePort = remotePort
  }

  start(events: TransportEvents): void {
    this.#events = events
    const { sharesReadBuffer = true } = this.#options
    this.#stream = startReading(
      this.#stream,
      (bytes, isWhole) => this.#receive(bytes, isWhole),
      sharesReadBuffer,
    )
    if (sharesReadBuffer) this.#descriptor = descriptorOf(this.#stream)
    this.#listen(this.#stream)
  }

  #listen(stream: Duplex): void {
    stream.on('end', () => {
      if (this.#layer === undefined) this.#events.onEnd()
      else this.#layer.receiveEnd()
    })
    stream.on('error', (error) => this.#events.onError(error))
    stream.on('close', () => {
      this.#events.onClosed()
      // After onClosed, so that the session does not send more when it gets its buffers back.
      this.#layer?.close()
      this.#stepped?.close()
    })
  }

  #receive(bytes: Buffer, isWhole = false): void {
    if (this.#isDiscarding) return
    if (this.#layer === undefined) this.#events.onBytes(bytes, isWhole)
    else this.#layer.receive(bytes)
  }

  get stream(): Duplex {
    return this.#stream
  }

  get offersTls(): boolean {
    return this.#options.tls !== undefined
  }

  get compression(): Compression['name'] | undefined {
    return this.#layer?.name
  }

  get pendingBytes(): number {
    return this.unreadBytes + (this.#layer?.pendingBytes ?? 0)
  }

  get heldBytes(): number {
    return this.unreadBytes + (this.#layer?.bufferedBytes ?? 0)
  }

  get unreadBytes(): number {
    return this.#stream.writableLength + this.#steppedBytes()
  }

  get heldSlices(): readonly Uint8Array[] | undefined {
    return this.#unsent?.within(this.#uncopiedBytes())
  }

  #steppedBytes(): number {
    return this.#stepped?.bytes ?? 0
  }

  #copiesOutput(): boolean {
    return this.#layer !== undefined || this.tls !== undefined
  }

  /** How much of the output waits in the buffers that it was written from. */
  #uncopiedBytes(): number {
    return this.#copiesOutput() ? this.#steppedBytes() : this.#stream.writableLength
  }

  write(pieces: readonly Uint8Array[], written: () => void): void {
    if (
      this.#copiesOutput() &&
      (this.#steppedBytes() > 0 || this.#events.isMemoryShort?.() === true)
    ) {
      this.#stepped ??= new SteppedWrites({
        write: (step, done) => this.#writeNow(step, done),
        end: () => this.#endNow(),
      })
      this.#stepped.write(pieces, written)
    } else {
      this.#writeNow(pieces, written)
    }
    if (this.#uncopiedBytes() > 0) (this.#unsent ??= new UnsentSlices()).add(pieces)
  }

  #writeNow(pieces: readonly Uint8Array[], written: () => void): void {
    if (this.#layer !== undefined) this.#layer.write(pieces, written)
    else writeGathered(this.#stream, this.#descriptor, pieces, written)
  }

  pause(): void {
    this.#isPaused = true
    this.#layer?.setPaused(true)
    this.#stream.pause()
  }

  resume(): void {
    this.#isPaused = false
    // May hand on so much that the session pauses again.
    this.#layer?.setPaused(false)
    this.#resumeIfReady()
  }

  discardInput(): void {
    this.#isDiscarding = true
    this.#layer?.setPaused(true)
    this.#isPaused = false
    this.#isFull = false
    this.#resumeIfReady()
  }

  #resumeIfReady(): void {
    if (!this.#isPaused && !this.#isFull) this.#stream.resume()
  }

  end(): void {
    if (this.#stepped === undefined) this.#endNow()
    else this.#stepped.end()
  }

  #endNow(): void {
    if (this.#layer === undefined) this.#stream.end()
    else this.#layer.end()
  }

  destroy(): void {
    this.#stream.destroy()
  }

  upgrade(upgrades: Upgrades, events: UpgradeEvents): void {
    const compress = (): void => {
      if (upgrades.compression !== undefined) {
        this.#compress(upgrades.compression)
        events.confirm()
      }
      events.succeeded()
    }
    if (!upgrades.tls) {
      compress()
      return
    }
    this.#startTls((problem) => {
      if (problem !== undefined) {
        events.failed(problem)
        return
      }
      events.confirm()
      compress()
    })
  }

  /** Waits for the peer's TLS handshake. Nothing is handed on until `done`. */
  #startTls(done: (problem: string | undefined) => void): void {
    const { tls } = this.#options
    const plain = this.#stream
    assert(tls !== undefined && plain instanceof Socket)
    this.#descriptor = -1
    tls.accept(plain, ({ socket, problem }) => {
      if (socket !== undefined) {
        this.#stream = socket
        this.tls = tlsInfo(socket)
        this.#listen(socket)
        socket.on('data', (bytes: Buffer) => this.#receive(bytes))
        // A TLS socket does not close by itself when it gets invalid bytes.
        socket.on('error', () => socket.destroy())
      }
      done(problem)
    })
  }

  /** Compresses both directions from now on. */
  #compress(compression: Compression): void {
    // Snappy is synchronous, so with direct writes the steps of a large message would nest.
    const descriptor = compression.name === 'snappy' ? -1 : this.#descriptor
    const below: Below = {
      write: (pieces, written) => writeGathered(this.#stream, descriptor, pieces, written),
      end: () => this.#stream.end(),
      setFull: (isFull) => {
        this.#isFull = isFull
        if (isFull) this.#stream.pause()
        else this.#resumeIfReady()
      },
    }
    this.#layer =
      compression.name === 'snappy'
        ? new SnappyLayer(below, this.#events)
        : new DeflateLayer(below, this.#events, compression.level)
  }
}
