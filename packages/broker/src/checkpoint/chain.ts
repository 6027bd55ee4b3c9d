import type { Steps } from '../base/steps.ts'
import { crcOf } from './format/contents.ts'
import type { CheckpointFormat, Encoded, Snapshot } from './snapshot.ts'

/** If the wall clock has been moved by more, the due times that were written before no longer fit. */
const MAX_CLOCK_SHIFT_MS = 1_000

export interface SnapshotSource {
  /** To add to a time on the broker's clock to get a due time in Unix ms. */
  readonly wallOffsetMs: number
  snapshot(): Snapshot
}

/** Stores a checkpoint or a frame of changes, and returns whether it did. Nothing may be stored before its last step. */
export type Store = (parts: readonly Uint8Array[]) => Steps<boolean>

/** What a whole checkpoint, or all the changes since, amount to. */
export interface Extent {
  bytes: number
  messages: number
}

/**
 * A channel's checkpoints in one place, its file or its replica: a whole one, and the changes since. A write that is
 * abandoned between its steps leaves the chain as it was.
 */
export class CheckpointChain {
  whole: Extent = { bytes: 0, messages: 0 }
  added: Extent = { bytes: 0, messages: 0 }
  /** The state that was stored last. It records what has changed since. */
  #last: Snapshot | undefined
  #crc = 0
  #wallOffsetMs = 0

  /** Whether changes can be added. Otherwise a whole checkpoint must be written. */
  canContinue({ wallOffsetMs }: SnapshotSource): boolean {
    const isShifted = Math.abs(wallOffsetMs - this.#wallOffsetMs) > MAX_CLOCK_SHIFT_MS
    return this.#last?.changes.isReset === false && !isShifted
  }

  /** Stops recording changes. */
  end(): void {
    this.#last?.close()
    this.#last = undefined
  }

  *writeWhole(source: SnapshotSource, format: CheckpointFormat, store: Store): Steps<boolean> {
    for (;;) {
      const snapshot = source.snapshot()
      try {
        const parts = yield* snapshot.encode(format)
        if (parts === undefined) continue
        if (!(yield* store(parts))) return false
        this.whole = { bytes: lengthOf(parts), messages: snapshot.messageCount }
        this.added = { bytes: 0, messages: 0 }
        this.#wallOffsetMs = snapshot.wallOffsetMs
        this.#advance(snapshot, parts)
        return true
      } finally {
        if (snapshot !== this.#last) snapshot.close()
      }
    }
  }

  /** Requires {@link canContinue}. Returns false if nothing was stored, for example because the channel was emptied meanwhile. */
  *writeChanges(source: SnapshotSource, store: Store): Steps<boolean> {
    const last = this.#last!
    const snapshot = source.snapshot()
    try {
      const parts: Encoded = yield* snapshot.encodeChanges(last, this.#crc)
      if (parts === undefined || last !== this.#last || !(yield* store(parts))) return false
      this.added.bytes += lengthOf(parts)
      this.added.messages += snapshot.messageCount
      this.#advance(snapshot, parts)
      return true
    } finally {
      if (snapshot !== this.#last) snapshot.close()
    }
  }

  #advance(snapshot: Snapshot, parts: readonly Uint8Array[]): void {
    this.end()
    this.#last = snapshot
    this.#crc = crcOf(parts[0]!)
  }
}

/** Encodes a whole checkpoint that no changes will follow. */
export function* encodeWhole(
  source: SnapshotSource,
  format: CheckpointFormat,
): Steps<readonly Uint8Array[]> {
  for (;;) {
    const snapshot = source.snapshot()
    try {
      const parts = yield* snapshot.encode(format)
      if (parts !== undefined) return parts
    } finally {
      snapshot.close()
    }
  }
}

function lengthOf(parts: readonly Uint8Array[]): number {
  return parts.reduce((sum, { length }) => sum + length, 0)
}
