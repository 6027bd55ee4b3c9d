import type { Broker, LogFiles } from '@tsq/broker'
import { isFull } from '@tsq/protocol/system-errors'

import { POLL_MS } from '../../detection/times.ts'
import { SPILL_BYTES, SpillFiles } from '../../replication/spill/spill-files.ts'

const FLUSH_BYTES = 8 * 1024 * 1024

/**
 * Where the local copies of shards are written. A leader must keep delivering on a full disk, and a successor must be able to
 * restore, because only consumers can free the space. So what does not fit waits in memory, while publishes are refused.
 */
export class ShardDisk {
  readonly files: SpillFiles
  readonly #broker: Broker
  #cancelRetry: (() => void) | undefined
  #isFlushDue = false

  constructor(broker: Broker, disk: LogFiles) {
    const onSpill = (): void => {
      if (this.#cancelRetry === undefined || broker.failure() === undefined) this.#flushSoon()
    }
    this.#broker = broker
    this.files = new SpillFiles(disk, { clock: broker.clock, limitBytes: SPILL_BYTES, onSpill })
  }

  /** Whether it fails for another reason than space. */
  get isBroken(): boolean {
    const failure = this.#broker.failure()
    return failure !== undefined && !isFull(failure)
  }

  /** Dead letters leave half of the memory to checkpoints and restores. */
  get takesDeadLetters(): boolean {
    return !this.isBroken && this.files.bytes < SPILL_BYTES / 2
  }

  #flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#broker.clock.soon(() => this.#flush())
  }

  #flush(): void {
    const { clock, logContext, isStopping, logger } = this.#broker
    this.#cancelRetry?.()
    this.#cancelRetry = undefined
    this.#isFlushDue = false
    if (isStopping) return
    try {
      if (!this.files.flush(FLUSH_BYTES)) this.#flushSoon()
    } catch (cause) {
      const error = cause as Error
      if (logContext.disk.makeRoomAfter(error)) {
        this.#flushSoon()
        return
      }
      if (logContext.disk.failed(error)) {
        logger.error(`DISK: not writable, refusing publishes - ${error.message}`, { about: 'disk' })
      }
      this.#cancelRetry = clock.after(POLL_MS, () => this.#flush())
    }
  }
}
