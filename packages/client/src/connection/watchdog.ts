// Watches an open connection for a peer that sends or accepts nothing, and for pauses of this
// process.

import { ConnectionError } from '../errors.ts'
import { Ticker } from '../timers.ts'
import type { Transport } from '../transport/transport.ts'
import type { ConnectionOptions } from './connection-options.ts'

/** nsqd drops a client that has sent nothing for two heartbeat intervals. This leaves a margin. */
const IDLE_INTERVALS = 1.75

/** How long a connection may stay idle before its peer or a proxy may have dropped it. */
export function maxIdleMs(options: ConnectionOptions): number {
  const { heartbeatIntervalMs, readTimeoutMs } = options
  return IDLE_INTERVALS * (heartbeatIntervalMs === -1 ? readTimeoutMs : heartbeatIntervalMs)
}

export interface WatchdogEvents {
  onTick(elapsedMs: number): void
  onTimeout(error: ConnectionError): void
  /**
   * @param isStale whether the connection was idle for so long that the peer or a proxy may have
   *   dropped it.
   */
  onPause(isStale: boolean, pausedMs: number): void
}

export class Watchdog {
  /** Whether anything was read since the last tick. */
  hasRead = false
  readonly #address: string
  readonly #options: ConnectionOptions
  readonly #transport: Transport
  readonly #events: WatchdogEvents
  readonly #ticker: Ticker
  #silentMs = 0
  #writesSeen = 0
  #stuckMs = 0
  /** The time since the last write, pauses included. */
  #idleMs = 0

  /** @param timeoutMs the shortest timeout that `events` counts in ticks. */
  constructor(
    address: string,
    options: ConnectionOptions,
    transport: Transport,
    timeoutMs: number,
    events: WatchdogEvents,
  ) {
    this.#address = address
    this.#options = options
    this.#transport = transport
    this.#events = events
    const { readTimeoutMs, writeTimeoutMs, heartbeatIntervalMs } = options
    const beatMs = heartbeatIntervalMs === -1 ? readTimeoutMs : heartbeatIntervalMs
    const shortestMs = Math.min(readTimeoutMs, writeTimeoutMs, beatMs, timeoutMs)
    const tickMs = Math.max(25, Math.min(1_000, Math.floor(shortestMs / 4)))
    this.#ticker = new Ticker(tickMs, {
      onTick: () => this.#onTick(tickMs),
      onCheck: (elapsedMs, isPause) => {
        this.#idleMs += elapsedMs
        if (isPause) events.onPause(this.#idleMs >= maxIdleMs(options), elapsedMs)
      },
    }).unref()
  }

  /** Whether a pause has just ended. */
  get followsPause(): boolean {
    return this.#ticker.followsPause
  }

  /** How long nothing has been read, without the pauses of this process. */
  get silentMs(): number {
    return this.hasRead ? 0 : this.#silentMs
  }

  /** How long nothing had been written at the last tick. */
  get idleMs(): number {
    return this.#idleMs
  }

  /** Reports a pause that no tick has detected yet. */
  checkForPause(): void {
    this.#ticker.check()
  }

  onWrite(): void {
    this.#idleMs = 0
  }

  stop(): void {
    this.#ticker.stop()
  }

  #onTick(elapsedMs: number): void {
    this.#silentMs = this.hasRead ? 0 : this.#silentMs + elapsedMs
    this.hasRead = false
    const done = this.#transport.writesDone()
    const isStuck = this.#transport.pendingBytes() > 0 && done === this.#writesSeen
    this.#writesSeen = done
    this.#stuckMs = isStuck ? this.#stuckMs + elapsedMs : 0

    const address = this.#address
    const { readTimeoutMs, writeTimeoutMs, heartbeatIntervalMs } = this.#options
    if (this.#silentMs >= readTimeoutMs && heartbeatIntervalMs !== -1) {
      const text = `${address} sent no data for ${readTimeoutMs} ms`
      this.#events.onTimeout(new ConnectionError('ERR_READ_TIMEOUT', text, { address }))
    } else if (this.#stuckMs >= writeTimeoutMs) {
      const text = `${address} accepted no data for ${writeTimeoutMs} ms`
      this.#events.onTimeout(new ConnectionError('ERR_WRITE_TIMEOUT', text, { address }))
    } else {
      this.#events.onTick(elapsedMs)
    }
  }
}
