import { PublishFailure } from '@tsq/broker'

/** How many epochs are reserved at a time, and with how many left. */
const AT_A_TIME = 1_024
const LOW = 512

/**
 * The epochs that new topics get. Each is reserved in the stream before it is used. So message ids stay unique even if the disk
 * is lost that knew the last one.
 */
export class Epochs {
  /** Up to here they are reserved, or about to be. */
  wanted: number
  #reserved: number
  #isReserving = false
  readonly #reserve: () => Promise<void>

  /**
   * @param last the highest that was ever used, or may have been.
   * @param needed how many are needed at once.
   * @param reserve writes down {@link wanted}.
   */
  constructor(last: number, needed: number, reserve: () => Promise<void>) {
    this.wanted = last + needed + AT_A_TIME
    this.#last = last
    this.#reserved = 0
    this.#reserve = reserve
  }

  readonly #last: number

  /** What is wanted now has been written down. */
  reserved(): void {
    this.#reserved = this.wanted
  }

  /** @throws {PublishFailure} while none is reserved. */
  next(last: number): number {
    const next = Math.max(last, this.#last) + 1
    if (this.#reserved - next < LOW) void this.#reserveMore(next)
    if (next > this.#reserved) throw new PublishFailure('no quorum to create a topic')
    return next
  }

  async #reserveMore(next: number): Promise<void> {
    if (this.#isReserving) return
    this.#isReserving = true
    this.wanted = next + AT_A_TIME
    const { wanted } = this
    try {
      await this.#reserve()
      this.#reserved = wanted
    } catch {
      // The stream is lost. The next one reserves its own.
    } finally {
      this.#isReserving = false
    }
  }
}
