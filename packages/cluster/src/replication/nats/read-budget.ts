// NATS sends a whole batch at once, and disconnects a client for which 64 MiB are pending (`max_pending`). Acknowledgements of
// writes queue behind the batches too. So all reads of a connection share one window, sized to the speed of the link.

const MIB = 1024 * 1024
/** Never exceeded by the responses to all outstanding reads together. */
export const MAX_OUTSTANDING_BYTES = 40 * MIB
/** The largest record. A batch ends with the record that crosses its limit, so it can exceed that by one. */
export const RECORD_BYTES = MIB

const WINDOW_BYTES = { min: 2 * MIB, initial: 8 * MIB, max: 32 * MIB }
const BATCH_BYTES = { min: MIB / 4, max: 16 * MIB }
/** A batch that arrives faster than this grows the window, and a slower one than `SLOW_MS` halves it. */
const FAST_MS = 250
const SLOW_MS = 750

/** Permission to send one request. */
export interface Grant {
  /** For the request's `max_bytes`. */
  readonly maxBytes: number
  /** Must be called once no more of the response can arrive. */
  release(receivedBytes: number, elapsedMs: number): void
}

/** Limits the bytes that have been requested from NATS and not received yet. */
export class ReadBudget {
  #windowBytes = WINDOW_BYTES.initial
  #outstandingBytes = 0
  #openBatches = 0
  readonly #waitingRecords: ((grant: Grant) => void)[] = []
  readonly #waitingBatches: ((grant: Grant) => void)[] = []

  /** Single records go first and ignore the window, because writers wait for them. */
  forRecord(): Promise<Grant> {
    return this.#wait(this.#waitingRecords)
  }

  forBatch(): Promise<Grant> {
    return this.#wait(this.#waitingBatches)
  }

  #wait(queue: ((grant: Grant) => void)[]): Promise<Grant> {
    return new Promise((resolve) => {
      queue.push(resolve)
      this.#admit()
    })
  }

  #admit(): void {
    while (this.#waitingRecords.length > 0) {
      if (this.#outstandingBytes + RECORD_BYTES > MAX_OUTSTANDING_BYTES) return
      this.#waitingRecords.shift()!(this.#grant(0))
    }
    while (this.#waitingBatches.length > 0) {
      const freeBytes = this.#windowBytes - this.#outstandingBytes - RECORD_BYTES
      if (freeBytes < BATCH_BYTES.min) return
      const share = this.#windowBytes / (this.#openBatches + this.#waitingBatches.length + 1)
      const bytes = Math.min(Math.max(share, BATCH_BYTES.min), freeBytes, BATCH_BYTES.max)
      this.#openBatches += 1
      this.#waitingBatches.shift()!(this.#grant(Math.floor(bytes)))
    }
  }

  /** @param batchBytes 0 for a single record. */
  #grant(batchBytes: number): Grant {
    this.#outstandingBytes += batchBytes + RECORD_BYTES
    return {
      maxBytes: Math.max(batchBytes, 1),
      release: (receivedBytes, elapsedMs) => {
        this.#outstandingBytes -= batchBytes + RECORD_BYTES
        if (batchBytes > 0) {
          this.#openBatches -= 1
          this.#resize(receivedBytes, elapsedMs)
        }
        this.#admit()
      },
    }
  }

  #resize(receivedBytes: number, elapsedMs: number): void {
    if (receivedBytes < BATCH_BYTES.min) return
    const { min, max } = WINDOW_BYTES
    if (elapsedMs < FAST_MS) this.#windowBytes = Math.min(this.#windowBytes + receivedBytes, max)
    else if (elapsedMs > SLOW_MS) this.#windowBytes = Math.max(this.#windowBytes / 2, min)
  }
}
