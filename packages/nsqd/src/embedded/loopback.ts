import { Duplex } from 'node:stream'

type Written = (error?: Error | null) => void

/** One end of a connection that never leaves the process. */
class Loopback extends Duplex {
  peer: Loopback | undefined
  /** The callback of a write that is blocked until the peer reads more. */
  #blockedWrite: (() => void) | undefined
  /** Whether the peer's listeners are handling a write that has bypassed the streams. */
  #isEmitting = false

  /**
   * Hands the bytes straight to a peer that is waiting for them. The two streams' bookkeeping would
   * cost a tenth of a short job's round trip.
   */
  override write(bytes: unknown, second?: BufferEncoding | Written, third?: Written): boolean {
    const { peer } = this
    const isQueued = this.writableLength > 0 || this.writableCorked > 0 || !this.writable
    const isWaiting = peer?.readableFlowing === true && peer.readableLength === 0 && peer.readable
    if (isQueued || !isWaiting || this.#isEmitting || !(bytes instanceof Uint8Array)) {
      // A write from the peer's listeners waits until they have returned, as in any stream.
      if (this.#isEmitting && this.writableCorked === 0) this.cork()
      return super.write(bytes, second as BufferEncoding, third)
    }
    const written = typeof second === 'function' ? second : third
    if (written !== undefined) process.nextTick(written)
    this.#isEmitting = true
    try {
      peer.emit('data', this.#copyOf(bytes))
    } finally {
      this.#isEmitting = false
      this.uncork()
    }
    return true
  }

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    this.#deliver(this.#copyOf(bytes), done)
  }

  /** The writer may reuse its buffer after the callback, and the reader may keep what it receives. */
  #copyOf(bytes: Uint8Array): Buffer {
    const copy = Buffer.allocUnsafe(bytes.length)
    copy.set(bytes)
    return copy
  }

  override _writev(pieces: { chunk: Buffer }[], done: () => void): void {
    this.#deliver(Buffer.concat(pieces.map(({ chunk }) => chunk)), done)
  }

  #deliver(bytes: Buffer, done: () => void): void {
    if (this.peer?.push(bytes) === false) this.#blockedWrite = done
    else done()
  }

  override _read(): void {
    const { peer } = this
    const blockedWrite = peer?.takeBlockedWrite()
    blockedWrite?.()
  }

  takeBlockedWrite(): (() => void) | undefined {
    const blockedWrite = this.#blockedWrite
    this.#blockedWrite = undefined
    return blockedWrite
  }

  override _final(done: () => void): void {
    this.peer?.push(null)
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const { peer } = this
    this.peer = undefined
    peer?.lost()
    done(error)
  }

  /** The other end is gone. What it sent before can still be read. */
  lost(): void {
    if (this.peer === undefined) return
    this.peer = undefined
    this.takeBlockedWrite()?.()
    if (!this.readableEnded) this.push(null)
    this.end()
  }
}

/**
 * Returns the client's and the server's end of a new connection. The client's ends when the server's does. Like a socket,
 * each closes once both sides have finished writing.
 */
export function openLoopback(): [Duplex, Duplex] {
  const ends: [Loopback, Loopback] = [
    new Loopback({ allowHalfOpen: false }),
    new Loopback({ allowHalfOpen: true }),
  ]
  ends[0].peer = ends[1]
  ends[1].peer = ends[0]
  return ends
}
