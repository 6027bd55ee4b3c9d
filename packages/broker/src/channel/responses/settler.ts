import type { Chunk } from '../../log/memory/chunk.ts'
import type { Expiry } from '../delivery/expiry.ts'
import type { ChannelState } from '../state.ts'

/** Settles and counts the messages of a channel that end without a FIN: they are dead-lettered, or expire on the way there. */
export class Settler {
  readonly #state: ChannelState
  readonly #expiry: Expiry
  readonly #onChanged: () => void

  /** @param onChanged called when the channel needs a checkpoint. */
  constructor(state: ChannelState, expiry: Expiry, onChanged: () => void) {
    this.#state = state
    this.#expiry = expiry
    this.#onChanged = onChanged
  }

  /** Called when a message's dead letter is stored, or the message turns out to be lost. */
  settleDead(sequence: number, isLost: boolean): void {
    this.#state.messages.settle(sequence, isLost ? 'dropped' : 'dead')
    this.#onChanged()
  }

  /** Settles the message without a dead letter if it has expired. Returns whether it did. */
  settleExpired(chunk: Chunk, sequence: number, offset: number): boolean {
    if (!this.#expiry.hasExpired(chunk, sequence, offset)) return false
    this.#state.messages.settle(sequence, 'expired')
    this.#onChanged()
    return true
  }
}
