// Hot: most runs of a channel that drains a backlog by key, or converts headers, are copied into a
// `RunBuffer`.

import type { Lender } from '../../log/memory/chunk.ts'

export const RUN_BUFFER_BYTES = 64 * 1024
/**
 * A run that is expected to be smaller gets memory of its own size, so that it does not hold a
 * whole buffer.
 */
export const MIN_POOLED_BYTES = RUN_BUFFER_BYTES / 4
/** How many unused buffers the process keeps. */
const MAX_FREE = 64

const free: RunBuffer[] = []

/**
 * A reusable buffer for a run of copied frames. Allocating one per run causes frequent major
 * garbage collections.
 */
export class RunBuffer implements Lender {
  readonly bytes = Buffer.allocUnsafeSlow(RUN_BUFFER_BYTES)

  static acquire(): RunBuffer {
    return free.pop() ?? new RunBuffer()
  }

  /** Returns the buffer to the pool. Must be called at most once per {@link acquire}. */
  release(): void {
    if (free.length < MAX_FREE) free.push(this)
  }
}
