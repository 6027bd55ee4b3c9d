import type { Logger, TopicPart } from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import type { ReplicationMetrics } from '../../replication/metrics.ts'
import type { Catalog } from './catalog.ts'

/** Long enough for a node that still has the lost changes in memory to restore them first. */
const CHECKS = 10

/**
 * A partition is not served while it has applied a newer version of its topic's entry than the catalog has. That lasts if the catalog
 * was restored from an older backup than the shard. The entry then takes the partition's version, without the lost changes.
 */
export class LostChanges {
  readonly #catalog: Catalog
  readonly #logger: Logger
  readonly #metrics: ReplicationMetrics
  /** In how many consecutive checks each topic was ahead of the catalog. */
  #checks = new Map<TopicName, number>()
  /** Those of them that were reported as missing from the catalog. */
  readonly #reported = new Set<TopicName>()

  constructor(catalog: Catalog, logger: Logger, metrics: ReplicationMetrics) {
    this.#metrics = metrics
    this.#catalog = catalog
    this.#logger = logger
  }

  /** Call once a second. @param ahead this node's partitions that wait for the catalog. */
  check(ahead: readonly TopicPart[]): void {
    const before = this.#checks
    this.#checks = new Map(ahead.map(({ name }) => [name, (before.get(name) ?? 0) + 1]))
    for (const name of this.#reported) if (!this.#checks.has(name)) this.#reported.delete(name)
    for (const [name, checks] of this.#checks) {
      if (checks % CHECKS !== 0) continue
      const versions = ahead
        .filter((part) => part.name === name)
        .map((part) => part.catalogVersion!)
      const handled =
        this.#catalog.get(name) === undefined
          ? this.#reportIfMissing(name)
          : this.#skipTo(name, Math.max(...versions))
      // Without NATS, a later check tries again.
      handled.catch(() => undefined)
    }
  }

  /** This node's copy also lacks a new topic while the catalog cannot be read, so only a successful read shows a loss. */
  async #reportIfMissing(name: TopicName): Promise<void> {
    await this.#catalog.refresh()
    if (this.#catalog.get(name) !== undefined || this.#reported.has(name)) return
    this.#reported.add(name)
    const what = `NATS has lost the catalog entry of topic ${name}`
    this.#metrics.addLoss({ what, topic: name, isOfCatalog: true })
    this.#logger.warn(
      `a shard holds topic ${name}, which the catalog lacks; partition the topic again to deliver its messages`,
    )
  }

  async #skipTo(name: TopicName, version: number): Promise<void> {
    let isBehind = false
    await this.#catalog.update(name, (entry) => {
      isBehind = entry.version < version
      entry.version = version
      return isBehind
    })
    if (!isBehind) return
    const time = new Date(version).toISOString()
    const what = `NATS has lost changes to topic ${name} up to ${time}`
    this.#metrics.addLoss({ what, topic: name, isOfCatalog: true })
    this.#logger.warn(
      `the catalog has lost changes to topic ${name} up to ${time}; continuing without them, so check its settings and channels`,
      { about: 'loss' },
    )
  }
}
