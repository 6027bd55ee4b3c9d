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
 * Limits a channel's large checkpoints to 1 MiB per second. Otherwise a channel with a million unfinished messages would starve
 * the others. Only routine checkpoints are delayed; a pause, for example, is confirmed only once the stream has it.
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

  /** Whether a checkpoint is too early. If so, {@link addDue} reports its channel later. */
  postpones(epoch: number, name: string): boolean {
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
