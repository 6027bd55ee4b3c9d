import { size } from '../options/kinds.ts'
import type { Option } from '../options/option.ts'
import { memoryBytes } from '../process/memory.ts'
import { BodyBudget } from './body-budget.ts'

const MIB = 1024 * 1024
/** While it is parsed, a body takes several times its size, and that memory is freed only by a collection. */
const BODIES_SHARE = 1 / 16
const NOTHING: readonly Uint8Array[] = []

/** A connection that keeps bytes in memory for its peer. */
export interface MemoryHolder {
  /** Starts at 0; only {@link ConnectionMemory} changes it. */
  heldBytes: number
  /** Closes the connection because the process-wide limit is exceeded. */
  closeForMemory(): void
}

/**
 * Limits the memory that all connections of a process hold together: incomplete commands and requests, and unread
 * responses. Per-connection limits are not enough, because there may be thousands of connections. Above the limit the
 * largest holder is closed, the oldest first on a tie. A peer that sends and reads normally holds almost nothing, so it
 * is never closed.
 *
 * A buffer that several connections send from counts at most with its own size, which they share.
 */
export class ConnectionMemory {
  readonly limitBytes: number
  /** Keeps the bodies of peers that send normally well below the limit, and within the machine's memory. */
  readonly bodies: BodyBudget
  #heldBytes = 0
  /** Connections that hold any bytes, oldest first. */
  readonly #holders = new Set<MemoryHolder>()
  readonly #slices = new Map<MemoryHolder, readonly Uint8Array[]>()
  /** For each buffer, the total length of its slices. */
  readonly #slicedBytes = new Map<ArrayBufferLike, number>()

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes
    this.bodies = new BodyBudget(Math.min(limitBytes / 2, memoryBytes() * BODIES_SHARE))
  }

  get heldBytes(): number {
    return this.#heldBytes
  }

  /** Whether connections should avoid making large copies. */
  get isShort(): boolean {
    return this.#heldBytes > this.limitBytes / 2
  }

  /**
   * Records that `holder` now holds `bytes`. It may be closed before this returns.
   *
   * @param slices those of the bytes that other connections may hold too. The array must not change afterwards.
   */
  set(holder: MemoryHolder, bytes: number, slices = NOTHING): void {
    const before = this.#slices.get(holder) ?? NOTHING
    if (bytes === holder.heldBytes && slices === before) return
    if (slices !== before) {
      for (const { buffer, length } of before) this.#addSliced(buffer, -length)
      for (const { buffer, length } of slices) this.#addSliced(buffer, length)
      if (slices.length === 0) this.#slices.delete(holder)
      else this.#slices.set(holder, slices)
    }
    if (holder.heldBytes === 0) this.#holders.add(holder)
    this.#heldBytes += bytes - holder.heldBytes
    holder.heldBytes = bytes
    if (bytes === 0) this.#holders.delete(holder)
    while (this.#heldBytes > this.limitBytes) this.#closeLargest()
  }

  /** Takes what exceeds the buffer's size out of the total, since the holders count it more than once. */
  #addSliced(buffer: ArrayBufferLike, bytes: number): void {
    const before = this.#slicedBytes.get(buffer) ?? 0
    const after = before + bytes
    this.#heldBytes -= Math.max(after, buffer.byteLength) - Math.max(before, buffer.byteLength)
    if (after === 0) this.#slicedBytes.delete(buffer)
    else this.#slicedBytes.set(buffer, after)
  }

  /** The holder's part of the total. */
  #shareOf(holder: MemoryHolder): number {
    let bytes = holder.heldBytes
    for (const { buffer, length } of this.#slices.get(holder) ?? NOTHING) {
      bytes -= length * Math.max(0, 1 - buffer.byteLength / this.#slicedBytes.get(buffer)!)
    }
    return bytes
  }

  #closeLargest(): void {
    let largest: MemoryHolder | undefined
    let largestBytes = -1
    for (const holder of this.#holders) {
      // A share is at most what is held.
      const bytes = holder.heldBytes > largestBytes ? this.#shareOf(holder) : -1
      if (bytes <= largestBytes) continue
      largest = holder
      largestBytes = bytes
    }
    if (largest === undefined) return
    this.set(largest, 0)
    largest.closeForMemory()
  }
}

/** The option that sets the limit, the same for every daemon. */
export function connectionBytesOption(group: string): Option<number> {
  return size({
    flag: 'connection-bytes',
    default: 256 * MIB,
    min: 16 * MIB,
    group,
    doc: 'maximum memory for incomplete requests and unsent responses across all connections; above it, the connection using the most is closed',
  })
}
