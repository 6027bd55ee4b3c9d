import type { CheckpointedChannel } from '../channel/interfaces.ts'
import type { Segment } from '../log/disk/segment.ts'

/**
 * Keeps a finished segment until no checkpoint on disk can list its messages as pending. After a crash they would otherwise
 * look lost, and `tsq check` could not tell that from a missing file.
 */
export class ListedSegments {
  readonly #topic: { readonly channels: ReadonlyMap<string, CheckpointedChannel> }
  /** How many checkpoints each segment still waits for. */
  #waits = new WeakMap<Segment, { left: number }>()

  constructor(topic: { readonly channels: ReadonlyMap<string, CheckpointedChannel> }) {
    this.#topic = topic
  }

  /** For a segment that no channel needs. Becomes false once each channel has saved its state as of the first call. */
  isListed(segment: Segment): boolean {
    const wait = this.#waits.getOrInsertComputed(segment, () => this.#beginWait(segment))
    return wait.left > 0
  }

  #beginWait({ firstSequence }: Segment): { left: number } {
    const listing = [...this.#topic.channels.values()].filter(
      ({ isEphemeral, saves }) => !isEphemeral && saves.listedEnd > firstSequence,
    )
    const wait = { left: listing.length }
    const saved = (): void => void (wait.left -= 1)
    for (const { checkpoints, saves } of listing) {
      if (checkpoints.isUnsaved) saves.waiters.add(saved)
      else saves.waiters.addToCurrent(saved)
    }
    return wait
  }

  /** A channel has moved back, so it may list segments again. */
  reset(): void {
    this.#waits = new WeakMap()
  }
}
