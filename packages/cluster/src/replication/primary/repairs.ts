import type { StreamView } from '../stream/replica-streams.ts'
import { isSettled } from '../term/owners.ts'
import type { PrimaryContext } from './context.ts'
import { beginStream, discardOnceSynced, leaveStream } from './new-stream.ts'

/** A poll can race with a purge, so damage counts only after two consecutive polls. */
const DAMAGED_POLLS = 2

/** Replaces the stream of a running node when it is lost, damaged or stuck. */
export class Repairs {
  readonly #primary: PrimaryContext
  #damagedPolls = 0

  constructor(primary: PrimaryContext) {
    this.#primary = primary
  }

  /** Call when a stream has been opened. */
  opened(): void {
    this.#damagedPolls = 0
  }

  /**
   * Starts a new stream after another node adopted this one while this node was paused or cut off. The adopter delivers the
   * backlog.
   *
   * @param what completes the log line.
   */
  async lost(what: string): Promise<void> {
    const primary = this.#primary
    primary.streams.logger.error(
      `replica stream ${primary.term()!.name} ${what}; starting a new stream`,
      { about: 'cluster' },
    )
    primary.refuse('this node is starting a new replica stream')
    const lost = { streamName: primary.term()!.name, coverage: primary.term()!.coverage() }
    await primary.retryLogged(async () => {
      await primary.broker.replicated.close()
      await leaveStream(primary, lost)
    })
  }

  /**
   * Checks a poll's result for whether this node's stream was deleted or has lost records.
   *
   * @param last the last acknowledged record when the poll began.
   */
  poll(views: readonly StreamView[], last: number): void {
    const primary = this.#primary
    const term = primary.term()
    if (term === undefined) return
    // An ended term is being replaced already.
    if (term.state === 'ended') return
    if (term.isStuckFull) {
      term.close()
      void this.#recreate(term.name)
      return
    }
    const view = views.find(({ streamName }) => streamName === term.name)
    this.#damagedPolls = term.isDamaged(view, last) ? this.#damagedPolls + 1 : 0
    if (this.#damagedPolls < DAMAGED_POLLS) return
    term.close()
    void this.#replace(term.name, view === undefined)
  }

  async #recreate(streamName: string): Promise<void> {
    const primary = this.#primary
    const { replicaStreams, logger } = primary.streams
    logger.warn(
      `NATS is full: replacing replica stream ${streamName}, which has no pending messages`,
    )
    primary.records.replaces = streamName
    await primary.retryLogged(() => replicaStreams.delete(streamName))
    await primary.retryLogged(() => beginStream(primary))
  }

  async #replace(streamName: string, isGone: boolean): Promise<void> {
    const primary = this.#primary
    let wasDelivered = false
    await primary.retryLogged(async () => {
      wasDelivered = isGone && (await isSettled(primary.streams.replicaStreams, streamName))
    })
    if (primary.signal.aborted) return
    if (wasDelivered) {
      await this.lost('was delivered by another node')
      return
    }
    primary.reports.damage(streamName, isGone ? 'is gone' : 'has lost records')
    primary.reports.countLoss(streamName)
    primary.records.replaces = streamName
    const key = primary.records.key
    await primary.retryLogged(() => beginStream(primary))
    if (!isGone) await discardOnceSynced(primary, streamName, key)
  }
}
