// Makes large bodies wait for memory. docs/dev/packaging.md#large-bodies-wait-for-memory has the reasons.

import { backgroundTimers, type Timers } from '../timers.ts'

/** A body of up to this size never waits, and is not counted. */
export const FREE_BODY_BYTES = 64 * 1024
/** Bodies that get less than this together in one interval are stalled, and must not hold up the others. */
const MIN_PROGRESS_BYTES = 64 * 1024
const INTERVAL_MS = 250

/** A connection that receives a body. */
export interface BodyReader {
  /** Called once for each time that it was told to wait, and never from within a call of the budget. */
  resumeBody(): void
}

/**
 * Counts the bytes that large bodies have received, until they are handled. Above the budget, bodies
 * wait in the order of their arrival, and only the first goes on, so that some memory is always freed.
 */
export class BodyBudget {
  readonly #limitBytes: number
  readonly #timers: Timers
  #totalBytes = 0
  readonly #bytes = new Map<BodyReader, number>()
  readonly #waiting = new Set<BodyReader>()
  /** The bodies that may exceed the budget. */
  readonly #admitted = new Set<BodyReader>()
  /** What those have received in this interval. */
  #progressBytes = 0
  #isWatching = false

  constructor(limitBytes: number, timers: Timers = backgroundTimers) {
    this.#limitBytes = limitBytes
    this.#timers = timers
  }

  /** Records that a body has `bytes` so far. Returns false if its reader must stop until `resumeBody`. */
  received(reader: BodyReader, bytes: number): boolean {
    if (bytes <= FREE_BODY_BYTES) return true
    const added = bytes - (this.#bytes.get(reader) ?? 0)
    this.#bytes.set(reader, bytes)
    this.#totalBytes += added
    if (this.#waiting.has(reader)) return false
    const isShort = this.#totalBytes > this.#limitBytes
    if (isShort && this.#admitted.size === 0) this.#admitted.add(reader)
    if (this.#admitted.has(reader)) this.#progressBytes += added
    else if (isShort) {
      this.#waiting.add(reader)
      this.#watch()
      return false
    }
    return true
  }

  /** Call it when the body has been handled or abandoned. */
  release(reader: BodyReader): void {
    const bytes = this.#bytes.get(reader)
    if (bytes === undefined) return
    this.#totalBytes -= bytes
    this.#bytes.delete(reader)
    this.#admitted.delete(reader)
    if (this.#waiting.delete(reader)) queueMicrotask(() => reader.resumeBody())
    if (this.#totalBytes <= this.#limitBytes) for (const one of this.#waiting) this.#resume(one)
    else if (this.#admitted.size === 0) this.#admitNext()
  }

  #admitNext(): void {
    const [next] = this.#waiting
    if (next === undefined) return
    this.#admitted.add(next)
    this.#resume(next)
  }

  #resume(reader: BodyReader): void {
    this.#waiting.delete(reader)
    queueMicrotask(() => reader.resumeBody())
  }

  #watch(): void {
    if (this.#isWatching || this.#waiting.size === 0) return
    this.#progressBytes = 0
    this.#isWatching = true
    this.#timers.after(INTERVAL_MS, () => {
      this.#isWatching = false
      if (this.#progressBytes < MIN_PROGRESS_BYTES) this.#admitNext()
      this.#watch()
    })
  }
}
