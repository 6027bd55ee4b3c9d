import type { Clock } from '@tsq/broker'

/** The connection as a heartbeat sees it. Times are those of the broker's clock. */
export interface HeartbeatPeer {
  /** When the peer last sent a command. */
  readonly lastCommandMs: number
  /** Since when the peer has not read any of the bytes waiting for it; undefined while none wait. */
  readonly stuckSinceMs: number | undefined
  /** How long the leases that the peer holds last without a renewal; 0 if it holds none. */
  readonly leasePeriodMs: number
  sendHeartbeat(): void
  dropSilent(why: string): void
}

/**
 * Sends a heartbeat at every interval. Drops a peer that has sent nothing for two intervals, or read nothing for one. Time in which
 * nsqd itself was not running does not count.
 *
 * A peer that holds leases gets one more lease period for both limits. Its handler may block for
 * that long from a delivery, which can come just before either limit. Dropping the peer would
 * shorten its leases to the grace, while waiting delays no job, since leases expire by themselves.
 */
export class Heartbeat {
  readonly #clock: Pick<Clock, 'now' | 'after'>
  readonly #peer: HeartbeatPeer
  #intervalMs = 0
  #nextBeatMs = 0
  #stallEndedMs = 0
  #cancel: (() => void) | undefined

  constructor(clock: Pick<Clock, 'now' | 'after'>, peer: HeartbeatPeer) {
    this.#clock = clock
    this.#peer = peer
  }

  /** Starts over. @param intervalMs 0 for no heartbeats. */
  start(intervalMs: number): void {
    this.stop()
    if (intervalMs === 0) return
    this.#intervalMs = intervalMs
    this.#nextBeatMs = this.#clock.now() + intervalMs
    this.#wakeAt(this.#nextBeatMs)
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  #wakeAt(dueMs: number): void {
    this.#cancel = this.#clock.after(dueMs - this.#clock.now(), () => this.#wake(dueMs))
  }

  #wake(dueMs: number): void {
    const now = this.#clock.now()
    const interval = this.#intervalMs
    if (now - dueMs > interval / 2) this.#stallEndedMs = now
    const { lastCommandMs, stuckSinceMs, leasePeriodMs } = this.#peer
    const isStuck =
      stuckSinceMs !== undefined &&
      now - Math.max(stuckSinceMs, this.#stallEndedMs) >= interval + leasePeriodMs
    const deadlineMs = Math.max(lastCommandMs, this.#stallEndedMs) + 2 * interval + leasePeriodMs
    if (isStuck || now >= deadlineMs) {
      this.#peer.dropSilent(isStuck ? 'stopped reading' : 'missed two heartbeats')
      return
    }
    if (now >= this.#nextBeatMs) {
      this.#nextBeatMs = now + interval
      this.#peer.sendHeartbeat()
    }
    this.#wakeAt(Math.min(this.#nextBeatMs, deadlineMs))
  }
}

const FAST_INTERVAL_MS = 1_000
/** A client waits at least a second longer before it gives the connection up. */
const STALL_MS = 3_000

/**
 * Sends a heartbeat every second, so that a client can tell a lost machine from a publish that waits for a failover.
 *
 * If nsqd itself was stalled, the client may have sent its publishes to another node. The copies in the socket would then be stored
 * a second time, after later messages, so they must not be read.
 */
export class FastHeartbeat {
  readonly #clock: Pick<Clock, 'now' | 'after'>
  readonly #send: () => void
  readonly #onStall: () => void
  #sentMs = 0
  #cancel: (() => void) | undefined

  constructor(clock: Pick<Clock, 'now' | 'after'>, send: () => void, onStall: () => void) {
    this.#clock = clock
    this.#send = send
    this.#onStall = onStall
    this.#beatLater()
  }

  /** Must be called before input is read, which may arrive before the overdue timer runs. */
  checkForStall(): void {
    if (this.#clock.now() - this.#sentMs >= STALL_MS) this.#onStall()
  }

  stop(): void {
    this.#cancel?.()
    this.#cancel = undefined
  }

  #beatLater(): void {
    this.#sentMs = this.#clock.now()
    this.#cancel = this.#clock.after(FAST_INTERVAL_MS, () => {
      this.checkForStall()
      this.#send()
      if (this.#cancel !== undefined) this.#beatLater()
    })
  }
}
