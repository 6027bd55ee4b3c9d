import type { Clock } from '../time/clock.ts'
import type { DiskReserve } from '../compaction/disk-reserve.ts'
import type { LogContext } from '../log/context.ts'
import type { MemoryLimits } from './memory-limits.ts'
import type { Turn } from '../time/turn.ts'
import type { PublishFailure } from '../log/outcomes.ts'
import type { PartKind } from '../storage/part-kind.ts'

/** What publishing needs of the data path that contains the log. */
export interface IntakeHost {
  readonly kind: PartKind
  readonly clock: Clock
  /** Returns numbers from 0 up to 1, exclusive. */
  readonly random: () => number
  readonly turn: Turn
  readonly logContext: LogContext
  readonly memoryLimits: MemoryLimits
  /**
   * The disk reserve, which only the broker has. A shard instead refuses all publishes while the
   * disk is full, and keeps dead letters in memory.
   */
  readonly reserve?: DiskReserve
  /** Why all publishes are refused; undefined while they are not. */
  readonly refusal: PublishFailure | undefined
  /**
   * Why nsqd's internal publishes are refused; undefined while they are not. Unlike clients'
   * publishes, they are accepted while the node drains.
   */
  readonly ownRefusal: PublishFailure | undefined
  /** Why finished records are refused; undefined while they are not. */
  readonly recordRefusal: PublishFailure | undefined
  /** Reports an error from one publisher's callback, so that the others still run. */
  onDefect(error: unknown): void
}
