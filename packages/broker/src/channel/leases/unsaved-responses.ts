// Hot: `isInCheckpoint` runs for every response to a lease.

import type { Leadership } from '../../storage/leadership.ts'

interface SavingChannel {
  readonly checkpoints: { onceSaved(saved: () => void): void }
}

/**
 * The responses that a failover would turn back into leases.
 *
 * A partition's next leader restores the leases of the last checkpoint in the stream. If a worker
 * had been allowed to forget its response to one of them, nobody would claim or end that lease, and
 * its key would wait for a whole period. So such a response is applied at once, but confirmed only
 * when a later checkpoint is in the stream. Until then the worker repeats it, also to a next leader.
 *
 * Each checkpoint adds at most the leases that it lists.
 */
export class UnsavedResponses {
  readonly #channel: SavingChannel
  readonly #leadership: Leadership
  readonly #leases = new Set<string>()
  #checkpointAtMs = -Infinity

  constructor(channel: SavingChannel, leadership: Leadership) {
    this.#channel = channel
    this.#leadership = leadership
  }

  /** Called when a checkpoint with leases is taken or restored. */
  checkpointed(nowMs: number): void {
    this.#checkpointAtMs = nowMs
  }

  /** Whether a checkpoint may list a lease that began at this time and has lasted until now. */
  isInCheckpoint(deliveredAtMs: number): boolean {
    return deliveredAtMs <= this.#checkpointAtMs
  }

  add(sequence: number, token: number): void {
    const lease = keyOf(sequence, token)
    this.#leases.add(lease)
    this.#channel.checkpoints.onceSaved(() => {
      // It rejects only if the term has ended. The response then stays unconfirmed.
      this.#leadership.written().then(
        () => this.#leases.delete(lease),
        () => undefined,
      )
    })
  }

  has(sequence: number, token: number): boolean {
    return this.#leases.has(keyOf(sequence, token))
  }
}

function keyOf(sequence: number, token: number): string {
  return `${sequence} ${token}`
}
