// Collects consecutive publishes to a topic, so that they can be sent as one MPUB.

import { OWN_ID_BYTES } from './own-ids.ts'
import type { Publish } from './publish.ts'

export interface BatchLimits {
  readonly batchMaxMessages: number
  readonly batchMaxBytes: number
  readonly batchLingerMs: number
  readonly maxBodyBytes: number
}

interface Batch {
  readonly members: Publish[]
  bytes: number
}

export class Batcher {
  readonly #limits: BatchLimits
  readonly #write: (members: Publish[]) => void
  readonly #open = new Map<string, Batch>()
  #cancelTimer: (() => void) | undefined

  /** @param write takes publishes to one topic, in call order. */
  constructor(limits: BatchLimits, write: (members: Publish[]) => void) {
    this.#limits = limits
    this.#write = write
  }

  /** A publish that cannot be combined ends its topic's batch, which it must not overtake. */
  add(publish: Publish): void {
    const { topic, bodyBytes } = publish
    if (!publish.isBatchable) {
      this.#send(topic)
      this.#write([publish])
      return
    }
    const { batchMaxMessages, batchMaxBytes, maxBodyBytes } = this.#limits
    let batch = this.#open.get(topic)
    // count(int32), and for each body its size(int32) and any id
    const eachBytes = publish.needsIds ? 4 + OWN_ID_BYTES : 4
    const framedBytes =
      batch === undefined ? 0 : 4 + batch.bytes + eachBytes * (batch.members.length + 1)
    if (batch === undefined || framedBytes + bodyBytes > maxBodyBytes) {
      this.#send(topic)
      batch = { members: [], bytes: 0 }
      this.#open.set(topic, batch)
    }
    batch.members.push(publish)
    batch.bytes += bodyBytes
    if (batch.members.length >= batchMaxMessages || batch.bytes >= batchMaxBytes) this.#send(topic)
    else this.#cancelTimer ??= this.#startTimer()
  }

  /** Writes all batches as they are. */
  flush(): void {
    this.#stopTimer()
    for (const topic of this.#open.keys()) this.#send(topic)
  }

  /** Removes and returns the publishes that have not been written. */
  take(): Publish[] {
    this.#stopTimer()
    const members = [...this.#open.values()].flatMap((batch) => batch.members)
    this.#open.clear()
    return members
  }

  #send(topic: string): void {
    const batch = this.#open.get(topic)
    if (batch === undefined) return
    this.#open.delete(topic)
    this.#write(batch.members)
  }

  #startTimer(): () => void {
    const { batchLingerMs } = this.#limits
    if (batchLingerMs === 0) {
      const immediate = setImmediate(() => this.flush())
      return () => clearImmediate(immediate)
    }
    const timer = setTimeout(() => this.flush(), batchLingerMs)
    return () => clearTimeout(timer)
  }

  #stopTimer(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = undefined
  }
}
