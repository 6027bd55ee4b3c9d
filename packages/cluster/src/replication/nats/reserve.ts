// A full JetStream refuses every write, also the checkpoints that must precede a purge, and clients cannot read a
// server's limit. So each node keeps a stream of padding. When NATS is full, the node deletes the
// padding, and refuses publishes until it has stored it again.

import type { Clock, Logger } from '@tsq/broker'

const RETRY_MS = 3_000
const RELEASE_RETRY_MS = 500

export interface Padding {
  /**
   * @param wasFull whether to demand spare room as well, so that NATS is not full again at once.
   * @throws {StorageFull | PaddingUnavailable}, or when NATS does not respond.
   */
  store(streamName: string, wasFull: boolean): Promise<void>
  remove(streamName: string): Promise<void>
}

/** NATS refused a request because of a server's or the account's storage limit. */
export class StorageFull extends Error {
  override readonly name = 'StorageFull'
}

/** Padding cannot be stored however much room there is: permissions, a stream limit or too few servers. */
export class PaddingUnavailable extends Error {
  override readonly name = 'PaddingUnavailable'
}

export class Reserve {
  /** Why publishes are refused; undefined while NATS has room. */
  refusal: string | undefined
  readonly #padding: Padding
  readonly #clock: Pick<Clock, 'after'>
  readonly #logger: Logger
  /** The name of this node's padding, and that of the padding which is stored. */
  #own: string | undefined
  #stored: string | undefined
  readonly #toRemove = new Set<string>()
  #cancel: (() => void) | undefined
  #isWorking = false
  #isStopped = false
  #hasWarned = false

  constructor(padding: Padding, clock: Pick<Clock, 'after'>, logger: Logger) {
    this.#padding = padding
    this.#clock = clock
    this.#logger = logger
  }

  /** Stores this node's padding, in the background. */
  hold(streamName: string): void {
    this.#own = streamName
    this.#workAfter(0)
  }

  /** NATS refused a write to this stream. A node of 0.9.0 may have left padding under that name. */
  release(streamName: string, { message }: StorageFull): void {
    if (this.refusal === undefined) {
      this.refusal = `NATS storage is full (${message})`
      this.#logger.error(
        `${this.refusal}. Publishes are refused until consumers or retention free space, or the limit is raised`,
        { about: 'nats_space' },
      )
    }
    this.#stored = undefined
    this.#toRemove.add(this.#own ?? streamName)
    this.discard(streamName)
  }

  /** Removes the padding of a stream, in the background. */
  discard(streamName: string): void {
    this.#toRemove.add(streamName)
    this.#workAfter(0)
  }

  /** Stops, and removes this node's padding. A node that never returns would leave it for ever. */
  async remove(): Promise<void> {
    this.stop()
    if (this.#own !== undefined) await this.#padding.remove(this.#own)
  }

  stop(): void {
    this.#isStopped = true
    this.#cancel?.()
  }

  #workAfter(ms: number): void {
    if (this.#isStopped || this.#isWorking) return
    this.#cancel?.()
    this.#cancel = this.#clock.after(ms, () => void this.#work())
  }

  /** One request at a time, so that removing and storing never overlap. */
  async #work(): Promise<void> {
    const [unwanted] = this.#toRemove
    this.#isWorking = true
    try {
      if (unwanted !== undefined) {
        await this.#padding.remove(unwanted)
        this.#toRemove.delete(unwanted)
      } else if (this.#own !== this.#stored) await this.#store(this.#own!)
    } catch (error) {
      if (error instanceof PaddingUnavailable) this.#toRemove.clear()
      if (!this.#hasWarned && !this.#isStopped)
        this.#logger.warn(
          `failed to update the storage reserve, will retry - ${(error as Error).message}`,
          { about: 'nats_space' },
        )
      this.#hasWarned = true
    }
    this.#isWorking = false
    if (this.#toRemove.size > 0) this.#workAfter(RELEASE_RETRY_MS)
    else if (this.#own !== this.#stored) this.#workAfter(RETRY_MS)
  }

  async #store(streamName: string): Promise<void> {
    try {
      await this.#padding.store(streamName, this.refusal !== undefined)
    } catch (error) {
      // A reserve that cannot exist must not block publishes for ever.
      if (error instanceof PaddingUnavailable) this.refusal = undefined
      if (!(error instanceof StorageFull)) throw error
      this.release(streamName, error)
    }
    if (this.#toRemove.has(streamName)) return
    this.#logger.info(
      `reserved storage in NATS${this.refusal === undefined ? '' : ', accepting publishes again'}`,
    )
    this.#stored = streamName
    this.refusal = undefined
  }
}
