import { PublishFailure } from '@tsq/broker'

/** Epochs are reserved in blocks of this size, whenever fewer than `LOW` remain. */
const AT_A_TIME = 1_024
const LOW = 512

/**
 * Allocates the epochs of new topics. Each is reserved in the stream before use, so message ids stay unique even if the local
 * disk is lost.
 */
export class Epochs {
  /** The highest epoch that is reserved or being reserved. */
  wanted: number
  #reserved = 0
  #isReserving = false
  readonly #last: number
  readonly #reserve: () => Promise<void>

  /**
   * @param last the highest epoch that may have been used.
   * @param reserve writes {@link wanted} to the stream.
   */
  constructor(last: number, reserve: () => Promise<void>) {
    this.wanted = last + AT_A_TIME
    this.#last = last
    this.#reserve = reserve
  }

  /** Confirms that the stream has the current {@link wanted}. */
  reserved(): void {
    this.#reserved = this.wanted
  }

  /** @throws {PublishFailure} while none is reserved. */
  next(last: number): number {
    const next = Math.max(last, this.#last) + 1
    if (this.#reserved - next < LOW) void this.#reserveMore(next)
    if (next > this.#reserved)
      throw new PublishFailure('replication', 'no quorum to create a topic')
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
      // The stream was lost, and the topics go on without one.
    } finally {
      this.#isReserving = false
    }
  }
}
