// Hot: asked whenever a batch outgrows its buffer.

const MAX_SPARE_COUNT = 16
const MAX_SPARE_BYTES = 512 * 1024

/**
 * The buffers of delivered batches, for reuse by all of a node's forwarders. V8 starts a full garbage
 * collection after every few megabytes of new buffers, and a growing batch allocates about three times
 * its size.
 */
export class BatchBuffers {
  readonly #spare: Buffer[] = []

  /** A buffer of at least `bytes`, with any contents. @param capacity the size of a new one. */
  take(bytes: number, capacity: number): Buffer {
    const spare = this.#spare.pop()
    return spare !== undefined && spare.length >= bytes ? spare : Buffer.allocUnsafe(capacity)
  }

  /** Nothing may read the buffer any more. */
  give(buffer: Buffer): void {
    if (this.#spare.length < MAX_SPARE_COUNT && buffer.length <= MAX_SPARE_BYTES)
      this.#spare.push(buffer)
  }
}
