// Samples fan-out throughput and lag from the feeds service's metrics, once a second.

import { PRIORITIES, type Priority } from '../commands/command.ts'
import type { FeedsClient } from './feeds-client.ts'

type ByPriority<Value> = Readonly<Record<Priority, Value>>

/** One value per second, oldest first. */
export interface FanOutHistory {
  /** Seconds since 1970. */
  readonly times: readonly number[]
  /** Timeline entries written per second. */
  readonly entries: ByPriority<readonly number[]>
  /** From the publication of a job to its completion. */
  readonly lagMs: ByPriority<readonly number[]>
}

interface Sample {
  readonly time: number
  /** Cumulative since the feeds service started. */
  readonly entries: ByPriority<number>
  readonly lagMs: ByPriority<number>
}

const EVERY_MS = 1_000
const MAX_SAMPLES = 121

export class FanOutSampler {
  readonly #feeds: FeedsClient
  readonly #timer: NodeJS.Timeout
  readonly #samples: Sample[] = []

  constructor(feeds: FeedsClient) {
    this.#feeds = feeds
    this.#timer = setInterval(() => {
      // Skip the sample if the feeds service is down.
      this.#sample().catch(() => undefined)
    }, EVERY_MS)
  }

  get history(): FanOutHistory {
    const samples = this.#samples.slice(1)
    return {
      times: samples.map(({ time }) => time),
      entries: byPriority((priority) =>
        samples.map(({ time, entries }, at) => {
          const before = this.#samples[at]!
          const seconds = Math.max(time - before.time, 0.1)
          return Math.max(0, entries[priority] - before.entries[priority]) / seconds
        }),
      ),
      lagMs: byPriority((priority) => samples.map(({ lagMs }) => lagMs[priority])),
    }
  }

  async #sample(): Promise<void> {
    const metrics = await this.#feeds.metrics()
    const valueOf = (name: string, priority: Priority): number =>
      Number(new RegExp(`^${name}{priority="${priority}"} (\\S+)$`, 'm').exec(metrics)?.[1] ?? 0)
    this.#samples.push({
      time: Date.now() / 1_000,
      entries: byPriority((priority) => valueOf('feeds_fanout_entries_total', priority)),
      lagMs: byPriority((priority) => valueOf('feeds_fanout_lag_seconds', priority) * 1_000),
    })
    if (this.#samples.length > MAX_SAMPLES) this.#samples.shift()
  }

  close(): void {
    clearInterval(this.#timer)
  }
}

function byPriority<Value>(read: (priority: Priority) => Value): ByPriority<Value> {
  return Object.fromEntries(
    PRIORITIES.map((priority) => [priority, read(priority)]),
  ) as ByPriority<Value>
}
