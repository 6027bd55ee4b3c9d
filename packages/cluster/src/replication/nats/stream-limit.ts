// A stream at its `max_bytes` refuses every record, also the checkpoints that must precede a purge. So publishes stop
// before the limit, and the rest of the stream is left to those records.

import type { Logger } from '@tsq/broker'
import { formatSize } from '@tsq/protocol'

import { spareOf } from './space/server-space.ts'

/** Twice what may wait for the quorum. */
const MAX_HEADROOM_BYTES = 128 * 1024 * 1024
/** NATS stores the subject and the headers with each record. */
const OVERHEAD_BYTES = 192

/** Follows the size of a stream that this node writes. */
export class StreamLimit {
  /** Why publishes are refused; undefined while there is room. */
  refusal: string | undefined
  readonly #logger: Logger
  readonly #name: string
  #maxBytes = Infinity
  #bytes = 0

  constructor(logger: Logger, name = 'the replica stream') {
    this.#name = name
    this.#logger = logger
  }

  /** @param maxBytes as NATS reports it: negative for unlimited. */
  measured(bytes: number, maxBytes: number): void {
    this.#bytes = bytes
    this.#maxBytes = maxBytes > 0 ? maxBytes : Infinity
    this.#check()
  }

  appended(recordBytes: number): void {
    this.#bytes += recordBytes + OVERHEAD_BYTES
    this.#check()
  }

  /** What backlogs may still use before publishes stop. */
  get spareBytes(): number {
    return spareOf(this.#maxBytes - this.#bytes, this.#headroom)
  }

  get #headroom(): number {
    return Math.min(this.#maxBytes / 4, MAX_HEADROOM_BYTES)
  }

  #check(): void {
    const headroom = this.#headroom
    const free = this.#maxBytes - this.#bytes
    if (this.refusal === undefined && free < headroom) {
      const limit = formatSize(this.#maxBytes)
      this.refusal = `NATS storage is full (${this.#name} is near its max_bytes of ${limit})`
      const remedy = 'consumers catch up or --replicate-max-bytes is raised'
      this.#logger.error(`${this.refusal}. Publishes are refused until ${remedy}`, {
        about: 'nats_space',
      })
    } else if (this.refusal !== undefined && free > 1.25 * headroom) {
      this.refusal = undefined
      this.#logger.info(`${this.#name} has room, accepting publishes again`)
    }
  }
}
