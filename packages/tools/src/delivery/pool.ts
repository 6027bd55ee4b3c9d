// Load balancing. Destinations are identified by their index on the command line.

/** Chooses which of several destinations gets the next message. */
export interface Pool {
  /** The destination to use now, among those that `isOpen` allows; undefined when there is none. */
  pick(isOpen: (index: number) => boolean): number | undefined
  succeeded(index: number, tookMs: number): void
  failed(index: number): void
}

export interface PoolSettings {
  readonly size: number
  /** A monotonic clock, in milliseconds. */
  readonly now?: () => number
  /** From 0 up to but not including 1. */
  readonly random?: () => number
}

/** Picks each destination in turn, regardless of failures. Starts with the second, like NSQ. */
export class RoundRobin implements Pool {
  readonly #size: number
  #counter = 0

  constructor({ size }: PoolSettings) {
    this.#size = size
  }

  pick(isOpen: (index: number) => boolean): number | undefined {
    this.#counter = (this.#counter + 1) % this.#size
    for (let i = 0; i < this.#size; i++) {
      const index = (this.#counter + i) % this.#size
      if (isOpen(index)) return index
    }
    return undefined
  }

  succeeded(): void {}

  failed(): void {}
}
