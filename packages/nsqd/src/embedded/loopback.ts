import { Duplex } from 'node:stream'

/** Copies share a buffer of this size, since allocating one costs as much as ten messages. */
const SLAB_BYTES = 65_536
const NO_BYTES = Buffer.alloc(0)

/** One end of a connection that never leaves the process. */
class Loopback extends Duplex {
  peer: Loopback | undefined
  /** The callback of a write that is blocked until the peer reads more. */
  #blockedWrite: (() => void) | undefined
  /** The unused rest of the buffer for large copies. */
  #slab = NO_BYTES

  override _write(bytes: Buffer, _encoding: string, done: () => void): void {
    // Copied, because the writer may reuse its buffer after `done` and the reader may keep what it receives.
    const copy = this.#allocate(bytes.length)
    copy.set(bytes)
    this.#deliver(copy, done)
  }

  #allocate(length: number): Buffer {
    // Node has a pool for small buffers.
    if (length < Buffer.poolSize / 2 || length > SLAB_BYTES / 2) return Buffer.allocUnsafe(length)
    const slab = length <= this.#slab.length ? this.#slab : Buffer.allocUnsafeSlow(SLAB_BYTES)
    this.#slab = slab.subarray(length)
    return slab.subarray(0, length)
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
