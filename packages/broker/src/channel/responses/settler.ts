import type { ChannelState } from '../state.ts'

/** Settles and counts the messages of a channel that are dead-lettered. */
export class Settler {
  readonly #state: ChannelState
  readonly #onChanged: () => void

  /** @param onChanged called when the channel needs a checkpoint. */
  constructor(state: ChannelState, onChanged: () => void) {
    this.#state = state
    this.#onChanged = onChanged
  }

  /** Lets the next message with the same ordering key go, although this one still waits for its dead letter. */
  releaseKey(sequence: number): void {
    this.#state.messages.order?.settled(sequence)
  }

  /** Called when a message's dead letter is stored, or the message turns out to be lost. */
  settleDead(sequence: number, isLost: boolean): void {
    this.#state.messages.settle(sequence, isLost ? 'dropped' : 'dead')
    if (isLost) this.#state.counts.unreadable += 1
    this.#state.messages.unsavedResponses?.deadLetterStored(sequence)
    this.#onChanged()
    // Expired messages may be waiting for their turn to be dead-lettered.
    this.#state.wakeups.requestTurn()
  }
}
