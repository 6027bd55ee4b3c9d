import type { Chunk } from '../log/memory/chunk.ts'
import type { Expiry } from './delivery/expiry.ts'
import type { ChannelParts } from './parts.ts'

/** Settles and counts the messages of a channel that end without a FIN: they are dead-lettered, or expire on the way there. */
export class Settler {
  readonly #parts: ChannelParts
  readonly #expiry: Expiry
  readonly #onChanged: () => void

  /** @param onChanged called when the channel needs a checkpoint. */
  constructor(parts: ChannelParts, expiry: Expiry, onChanged: () => void) {
    this.#parts = parts
    this.#expiry = expiry
    this.#onChanged = onChanged
  }

  /** Called when a message's dead letter is stored, or the message turns out to be lost. */
  settleDead(sequence: number, isLost: boolean): void {
    this.#parts.messages.settle(sequence, isLost ? 'dropped' : 'dead')
    this.#onChanged()
  }

  /** Settles the message without a dead letter if it has expired. Returns whether it did. */
  settleExpired(chunk: Chunk, sequence: number, offset: number): boolean {
    if (!this.#expiry.hasExpired(chunk, sequence, offset)) return false
    this.#parts.messages.settle(sequence, 'expired')
    this.#onChanged()
    return true
  }
}
