import type { Clock } from '@tsq/broker'

import type { Changes } from './changes.ts'

const BYTES_A_SECOND = 1024 * 1024

interface Rest {
  readonly epoch: number
  readonly name: string
  readonly untilMs: number
  /** A checkpoint came too early. */
  isLate: boolean
}

/**
 * Keeps large checkpoints of a channel apart: one of n bytes is followed by the next no sooner than n / 1 MiB s. Otherwise a
 * channel with a million unsettled messages would take the room of all others. Only routine ones wait: nobody is told that a
 * channel is paused before the stream knows it, for example.
 */
export class CheckpointSpacing {
  readonly #clock: Clock
  readonly #rests = new Map<string, Rest>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  sent(epoch: number, name: string, bytes: number): void {
    const untilMs = this.#clock.now() + (bytes * 1_000) / BYTES_A_SECOND
    this.#rests.set(keyOf(epoch, name), { epoch, name, untilMs, isLate: false })
  }

  /** Whether a checkpoint comes too early. Its channel is then among the {@link addDue} ones later. */
  holdsBack(epoch: number, name: string): boolean {
    const rest = this.#rests.get(keyOf(epoch, name))
    if (rest === undefined || this.#clock.now() >= rest.untilMs) return false
    rest.isLate = true
    return true
  }

  /** Adds the channels whose checkpoints were held back and may follow now. */
  addDue(changes: Changes): void {
    const now = this.#clock.now()
    for (const [key, { epoch, name, untilMs, isLate }] of this.#rests) {
      if (now < untilMs) continue
      this.#rests.delete(key)
      if (isLate) changes.addChannel(epoch, name)
    }
  }
}

function keyOf(epoch: number, name: string): string {
  return `${epoch} ${name}`
}
