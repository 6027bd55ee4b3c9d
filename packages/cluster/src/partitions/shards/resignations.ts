import type { Clock } from '@tsq/broker'

/** How long a node refuses a shard that it has given up. The wait doubles while that keeps happening. */
const WAIT_MS = { first: 60_000, max: 3_600_000 }

interface Resignation {
  readonly writer: string
  readonly reason: string
  readonly atMs: number
  readonly waitMs: number
}

/** The shards whose standby this node has ceased to be. A new attempt reads the whole shard, and may well fail in the same way. */
export class Resignations {
  readonly #clock: Pick<Clock, 'now'>
  readonly #byShard = new Map<number, Resignation>()

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock
  }

  /** @param writer identifies the term that it followed. */
  add(shard: number, writer: string, reason: string): void {
    const atMs = this.#clock.now()
    const last = this.#byShard.get(shard)
    const isRepeated = last?.writer === writer && atMs - last.atMs < last.waitMs + WAIT_MS.max
    const waitMs = isRepeated ? Math.min(2 * last.waitMs, WAIT_MS.max) : WAIT_MS.first
    this.#byShard.set(shard, { writer, reason, atMs, waitMs })
  }

  /** Why this node does not follow that term yet, if it does not. */
  refusal(shard: number, writer: string): string | undefined {
    const last = this.#byShard.get(shard)
    const isWaiting = last?.writer === writer && this.#clock.now() - last.atMs < last.waitMs
    return isWaiting ? last.reason : undefined
  }
}
