import type { TopicPart } from '@tsq/broker'

import type { StreamWriter } from '../../../replication/stream/writer.ts'
import { NotDelivered } from '../../../replication/transport.ts'
import { appendBatch, type AppendHost } from '../../forwarding/append.ts'
import type { Target } from '../../peers/messages.ts'
import type { CatalogUpdates } from './catalog-updates.ts'
import type { Mandate } from './mandate.ts'
import type { ShardLogs } from './shard-logs.ts'

/**
 * Takes the publishes that nodes forward to a shard's leader, for as long as the leader has the
 * mandate.
 */
export class ShardPublishes {
  readonly #logs: ShardLogs
  readonly #updates: CatalogUpdates
  readonly #mandate: Mandate
  readonly #host: AppendHost
  #openBatches = 0

  constructor(logs: ShardLogs, updates: CatalogUpdates, writer: StreamWriter, mandate: Mandate) {
    this.#logs = logs
    this.#updates = updates
    this.#host = {
      find: (target) => updates.partitionOf(target),
      countBatch: (senderCount) => writer.countBatch(senderCount),
    }
    this.#mandate = mandate
  }

  /** Whether every batch has its result. */
  get isIdle(): boolean {
    return this.#openBatches === 0
  }

  /** Appends a forwarded batch. @throws {NotDelivered} if nothing was appended. */
  async append(batch: Buffer): Promise<Buffer> {
    this.#checkMandate()
    this.#openBatches += 1
    try {
      return await appendBatch(batch, this.#host)
    } finally {
      this.#openBatches -= 1
    }
  }

  /**
   * A topic's log, under the target's layout or a later layout. The mandate ensures that no other
   * node can have changed the log.
   *
   * @throws {NotDelivered}
   */
  currentPart(target: Target): TopicPart | undefined {
    this.#checkMandate()
    return this.#updates.partitionOf(target) ?? this.#logs.find(target.topic)
  }

  #checkMandate(): void {
    if (!this.#logs.takesPublishes || this.#mandate.isRevoked)
      throw new NotDelivered('its leader is changing')
    if (!this.#mandate.isHeld) throw new NotDelivered('its leader has no quorum of NATS servers')
  }
}
