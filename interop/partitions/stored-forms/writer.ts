import { setTimeout as sleep } from 'node:timers/promises'

import type { DeliveryChecker } from '@tsq/testing'

const INTERVAL_MS = 1_000
const RETRY_MS = 300

/** Stores one message, and rejects unless that was acknowledged. */
export type Send = (id: string, key: string) => Promise<unknown>

/** Sends the messages of one key, one at a time, and repeats each until it is acknowledged. */
export class Writer {
  readonly key: string
  /** The messages below this number are acknowledged. */
  count = 0
  /** The longest time from a message's first attempt to its acknowledgement. The caller may reset it. */
  longestMs = 0
  lastError = ''
  readonly #checker: DeliveryChecker<string>
  readonly #isOrdered: boolean
  #stopping = new AbortController()
  #running = Promise.resolve()

  constructor(key: string, checker: DeliveryChecker<string>, isOrdered: boolean) {
    this.key = key
    this.#checker = checker
    this.#isOrdered = isOrdered
  }

  /** After {@link stop}, it goes on with the first message that was not acknowledged. */
  start(send: Send): void {
    this.#stopping = new AbortController()
    this.#running = this.#run(send, this.#stopping.signal)
  }

  stop(): Promise<void> {
    this.#stopping.abort()
    return this.#running
  }

  /** Tells another checker what a backup must have, which began when `count` had this value. */
  replay(checker: DeliveryChecker<string>, count: number): void {
    for (let number = 0; number <= this.count; number++) {
      const id = this.#record(checker, number)
      if (number < count) checker.acknowledge(id)
    }
  }

  #record(checker: DeliveryChecker<string>, number: number): string {
    return checker.send(`${this.key}/${number}`, this.#isOrdered ? { key: this.key } : {})
  }

  async #run(send: Send, signal: AbortSignal): Promise<void> {
    for (let startMs = performance.now(); !signal.aborted;) {
      const id = this.#record(this.#checker, this.count)
      try {
        await send(id, this.key)
      } catch (error) {
        this.lastError = (error as Error).message
        await sleep(RETRY_MS)
        continue
      }
      this.#checker.acknowledge(id)
      this.count += 1
      this.longestMs = Math.max(this.longestMs, performance.now() - startMs)
      await sleep(INTERVAL_MS)
      startMs = performance.now()
    }
  }
}
