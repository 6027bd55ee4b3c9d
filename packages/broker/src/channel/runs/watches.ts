import type { Ending } from '../finished/format.ts'

/** Is told of the changes to one message. */
export interface MessageListener {
  /** Whether it is told only when the message may have ended. */
  readonly onlyEnd: boolean
  /**
   * Called in the middle of a change, so it must read the message later.
   *
   * @param ending how the message has ended, if it was cancelled, replaced or has expired.
   */
  changed(ending: Ending | undefined): void
}

/** The listeners of one channel's messages in one log. See docs/dev/results.md#watching. */
export class Watches {
  readonly #listeners = new Map<number, Set<MessageListener>>()
  readonly #requestTurn: () => void
  #hasUnnamedEnds = false

  constructor(requestTurn: () => void) {
    this.#requestTurn = requestTurn
  }

  get isEmpty(): boolean {
    return this.#listeners.size === 0
  }

  add(sequence: number, listener: MessageListener): void {
    const listeners = this.#listeners.get(sequence) ?? new Set()
    this.#listeners.set(sequence, listeners.add(listener))
  }

  delete(sequence: number, listener: MessageListener): void {
    const listeners = this.#listeners.get(sequence)
    if (listeners?.delete(listener) === true && listeners.size === 0)
      this.#listeners.delete(sequence)
  }

  /** Called for a change after which the message is still pending. */
  changed(sequence: number): void {
    const listeners = this.#listeners.get(sequence)
    if (listeners === undefined) return
    for (const listener of listeners) if (!listener.onlyEnd) listener.changed(undefined)
  }

  ended(sequence: number, ending?: Ending): void {
    const listeners = this.#listeners.get(sequence)
    if (listeners === undefined) return
    for (const listener of listeners) listener.changed(ending)
  }

  /** Called when any message may have ended or moved, as in a seek or a handover. */
  allEnded(): void {
    for (const sequence of this.#listeners.keys()) this.ended(sequence)
  }

  /** Called when messages were discarded that only a count names. {@link findEnded} finds them. */
  someEnded(): void {
    this.#hasUnnamedEnds = true
    this.#requestTurn()
  }

  /** Must be called in each turn. */
  findEnded(channel: { isPending(sequence: number): boolean }): void {
    if (!this.#hasUnnamedEnds) return
    this.#hasUnnamedEnds = false
    for (const sequence of this.#listeners.keys())
      if (!channel.isPending(sequence)) this.ended(sequence)
  }
}
