// What the relay has learned about nsqd's limits. nsqd closes the connection at each refusal, which delays every topic,
// so a row that is known to exceed a limit is not sent.

import type { DelayLimits } from '../sql/table.ts'

/** A topic's limit is a setting, which may have been raised since. */
const RECHECK_MS = 300_000
const MAX_TOPICS = 1_000

export class Limits implements DelayLimits {
  /** The size of the largest row that nsqd has accepted. */
  acceptedBytes = 0
  /** The lowest limit of any topic. It is assumed for every topic that has not been tried. */
  defaultDelayMs = Infinity
  readonly delayMsByTopic = new Map<string, number>()
  #sinceMs = performance.now()

  delayMsOf(topic: string): number {
    return this.delayMsByTopic.get(topic) ?? this.defaultDelayMs
  }

  onDelayRefused(topic: string, limitMs: number): void {
    this.defaultDelayMs = Math.min(this.defaultDelayMs, limitMs)
    this.#set(topic, limitMs)
  }

  /** Lets the topic's rows through until nsqd refuses one. */
  tryTopic(topic: string): void {
    this.#set(topic, Infinity)
  }

  /** Call it regularly. */
  expire(): void {
    if (performance.now() - this.#sinceMs < RECHECK_MS) return
    this.#sinceMs = performance.now()
    for (const [topic, limitMs] of this.delayMsByTopic) {
      if (limitMs !== Infinity) this.delayMsByTopic.delete(topic)
    }
  }

  #set(topic: string, limitMs: number): void {
    const topics = this.delayMsByTopic
    if (topics.size < MAX_TOPICS || topics.has(topic)) topics.set(topic, limitMs)
  }
}
