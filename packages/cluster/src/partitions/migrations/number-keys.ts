// Migrates a stored layout that sends the key or id `7` and the string `"7"` to different partitions.
// See docs/dev/partitions.md#joining-number-keys.

import type { TopicName } from '@tsq/protocol'

import { allPartitions, splitsNumbers, type TopicEntry } from '../catalog/entry.ts'
import type { OperationsContext } from '../operations-context.ts'
import type { Resizer } from '../resizer.ts'

/** How long every node must have run, so that no pause falls into a rolling restart. */
export const STABLE_MS = 60_000
/** The time between two checks of whether a topic's keys are finished. */
const CHECK_MS = 60_000
/** After a pause in which they did not finish. */
const BACKOFF_MS = 3_600_000

export class NumberKeysMigration {
  readonly #context: OperationsContext
  readonly #resizer: Resizer
  /** By topic, the earliest time of the next attempt. Infinity during one. */
  readonly #nextMs = new Map<TopicName, number>()

  constructor(context: OperationsContext, resizer: Resizer) {
    this.#context = context
    this.#resizer = resizer
  }

  /** Call once a second. The leader of a topic's first partition migrates it. */
  tick(): void {
    const { catalog, clock, shards } = this.#context
    for (const entry of catalog.entries) {
      const { name, layout } = entry
      if (!splitsNumbers(entry)) {
        this.#nextMs.delete(name)
        continue
      }
      if (!shards.led.has(layout!.partitions[0]!.shard)) continue
      if (clock.now() < (this.#nextMs.get(name) ?? 0)) continue
      this.#nextMs.set(name, Infinity)
      void this.#attempt(entry).then((ms) => this.#nextMs.set(name, clock.now() + ms))
    }
  }

  /** Returns how long to wait before the next attempt. */
  async #attempt(entry: TopicEntry): Promise<number> {
    const { catalog, logger, peers, signal } = this.#context
    const { name } = entry
    try {
      if (hasOnePartition(entry)) {
        await catalog.update(name, markIfNothingMoves)
        return CHECK_MS
      }
      if (peers.all.some(({ upMs }) => upMs < STABLE_MS)) return 0
      if (!(await this.#resizer.joinNumbers(name))) return CHECK_MS
      logger.info(`topic ${name} now sends the number 7 and the string "7" to the same partition`)
      return 0
    } catch (error) {
      const text = `cannot migrate the routing of topic ${name} yet - ${(error as Error).message}`
      if (!signal.aborted) logger.info(text)
      return BACKOFF_MS
    }
  }
}

function hasOnePartition({ layout }: TopicEntry): boolean {
  return allPartitions(layout).length === 1 && layout!.resize === undefined
}

/** No log depends on the mark then, so the entry keeps its version. */
function markIfNothingMoves(entry: TopicEntry): boolean {
  if (!splitsNumbers(entry) || !hasOnePartition(entry)) return false
  entry.layout = { ...entry.layout!, joinsNumbers: true }
  return true
}
