// Maintains a connection to one nsqd, and tracks whether that nsqd is reachable.
//
//   idle ─► connecting ─► connected ─► waiting (to reconnect) ─► connecting …   any ─► closed

import { asError } from '@tsq/protocol'

import { reconnectDelayMs } from '../backoff.ts'
import type { Address } from '../connection/address.ts'
import type { Extensions } from '../connection/connection-options.ts'
import { Connection } from '../connection/connection.ts'
import { WrongPortError } from '../connection/wrong-port.ts'
import { disconnectChannel } from '../diagnostics.ts'
import type { NsqError } from '../errors.ts'
import { Outage } from '../outage.ts'
import type { Reporter } from '../reporter.ts'
import { startTimeout, type Ticker } from '../timers.ts'
import { Pipeline, type CloseReason } from './pipeline.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { ProducerEvents } from './producer-events.ts'
import type { Destination, Publish } from './publish.ts'

/** How long a node is not considered down while it is being rechecked. */
const RECHECK_GRACE_MS = 250

export interface LinkHost {
  readonly options: ProducerSettings &
    Pick<Extensions, 'partitionTags' | 'fastHeartbeats' | 'numberedBatches' | 'hasSeveralNodes'>
  readonly reporter: Reporter<ProducerEvents>
  /** Called with the result of a publish. `error` is undefined if nsqd responded `OK`. */
  onResult(link: Link, publish: Publish, error: Error | undefined): void
  onUnread(publish: Publish): void
  isLost(silentMs: number): boolean
  /**
   * Called before the producer emits the event for this change, so that listeners see the new
   * state.
   */
  onChange(link: Link, change: LinkChange): void
}

export type LinkChange =
  | { readonly kind: 'connected'; readonly wasDown: boolean }
  | { readonly kind: 'connectFailed'; readonly error: Error }
  | { readonly kind: 'disconnected'; readonly error: Error | undefined }
  | { readonly kind: 'stillDown' | 'closed' }

export class Link {
  readonly address: string
  state: Destination['state'] = 'idle'
  /** Set while connected. */
  pipeline: Pipeline | undefined
  /**
   * Set if the last attempt to connect found that the address is not nsqd's TCP port, but another
   * port of tsq.
   */
  wrongPort: Error | undefined
  readonly #target: Address
  readonly #host: LinkHost
  readonly #aborter = new AbortController()
  /** Failed attempts since the last connection. */
  #failures = 0
  readonly #outage = new Outage()
  #checkedAt = 0
  #grace: Ticker | undefined
  #retryTimer: NodeJS.Timeout | undefined
  #retryAt = 0
  #isRetired = false
  /**
   * Whether to reconnect even when no publish is waiting. Always true after the first connection.
   */
  #keepsConnected: boolean
  /** Whether {@link start} was called since the last attempt ended. */
  #isWanted = false

  constructor(address: Address, host: LinkHost) {
    this.address = address.key
    this.#target = address
    this.#host = host
    this.#keepsConnected = host.options.keepConnected
  }

  /**
   * Whether the last connection attempt failed, or the node fell silent. A closed connection alone
   * does not mark the node as down.
   */
  get isDown(): boolean {
    return this.#failures > 0 && this.#grace === undefined
  }

  /** Connects: immediately if idle, otherwise when the reconnect delay ends. */
  start(): void {
    this.#isWanted = true
    if (this.state === 'idle') void this.#connect()
  }

  /** Shortens the wait before the next attempt. */
  retryWithin(delayMs: number): void {
    if (this.state !== 'waiting' || this.#retryAt <= performance.now() + delayMs) return
    this.#retryAfter(delayMs)
  }

  /**
   * Reconnects now if the node was found down at least `ageMs` ago. The node does not count as down
   * during {@link RECHECK_GRACE_MS}, which gives the attempt time to succeed.
   */
  recheck(ageMs: number): void {
    if (!this.isDown || performance.now() - this.#checkedAt < ageMs) return
    this.#checkedAt = performance.now()
    this.#grace = startTimeout(RECHECK_GRACE_MS, () => {
      this.#endGrace()
      this.#host.onChange(this, { kind: 'stillDown' })
    })
    if (this.state === 'waiting') void this.#connect()
  }

  /** Closes once the publishes that were sent have their responses. */
  retire(): void {
    this.#isRetired = true
    this.pipeline?.flush()
    this.#closeIfRetired()
  }

  /**
   * Closes the link for good. Publishes that were sent and have no response fail with an unknown
   * outcome, and `cause` explains why.
   */
  close(cause?: Error): void {
    if (this.state === 'closed') return
    this.state = 'closed'
    clearTimeout(this.#retryTimer)
    this.#endGrace()
    this.#aborter.abort()
    this.#host.onChange(this, { kind: 'closed' })
    this.pipeline?.close(cause)
  }

  async #connect(): Promise<void> {
    clearTimeout(this.#retryTimer)
    this.state = 'connecting'
    const { signal } = this.#aborter
    const { tracing, numberedBatches } = this.#host.options
    // A trace context or an id is left out of a message that has no room for it.
    const limits = tracing !== undefined || numberedBatches === true
    const options = { ...this.#host.options, headers: true, takenIds: true, limits }
    let connection: Connection
    try {
      connection = await Connection.open(this.#target, options, signal)
    } catch (error) {
      if (!signal.aborted) this.#onConnectFailed(asError(error))
      return
    }
    if (signal.aborted) connection.destroy()
    else this.#onConnected(connection)
  }

  #onConnected(connection: Connection): void {
    const host = this.#host
    const wasDown = this.#failures > 0
    this.#failures = 0
    this.#outage.end()
    this.wrongPort = undefined
    this.#endGrace()
    this.state = 'connected'
    this.#keepsConnected = true
    const pipeline = new Pipeline(connection, host.options, {
      onResult: (publish, error) => {
        host.onResult(this, publish, error)
        this.#closeIfRetired()
      },
      onUnread: (publish) => host.onUnread(publish),
      onError: (error) => host.reporter.error(error),
      isLost: (silentMs) => host.isLost(silentMs),
      onClose: (error, reason) => this.#onDisconnected(error, reason),
    })
    this.pipeline = pipeline
    // Bytes that arrived with the handshake may close the connection at once.
    connection.attach(pipeline, host.options.responseTimeoutMs)
    if (this.pipeline !== pipeline) return
    host.onChange(this, { kind: 'connected', wasDown })
    host.reporter.logger.info(`connected to ${this.address}`)
    host.reporter.emit('connect', this.address)
  }

  #onConnectFailed(error: Error): void {
    this.#failures++
    this.wrongPort = error instanceof WrongPortError ? error : undefined
    this.#isWanted = false
    this.#checkedAt = performance.now()
    this.#endGrace()
    this.#retryAfter(reconnectDelayMs(this.#failures - 1, this.#host.options))
    this.#host.onChange(this, { kind: 'connectFailed', error })
    this.#host.reporter.connectFailed(error, this.#outage.repeats(error))
  }

  #onDisconnected(error: NsqError | undefined, reason: CloseReason): void {
    const { address } = this
    const { options, reporter } = this.#host
    this.pipeline = undefined
    if (reason === 'silence') {
      // Mark a silent node as down at once. Otherwise the publishes whose keys belong to this node
      // would wait until a connection attempt times out.
      this.#failures++
      this.#checkedAt = performance.now()
    }
    this.#closeIfRetired()
    const isClosed = this.state === 'closed'
    if (!isClosed) {
      if (reason === 'pause') void this.#connect()
      else if (reason === 'refusal') this.#retryAfter(options.reconnectMinMs / 10)
      else this.#retryAfter(reconnectDelayMs(0, options))
    }
    this.#host.onChange(this, { kind: 'disconnected', error })
    if (disconnectChannel.hasSubscribers) disconnectChannel.publish({ address, error })
    reporter.emit('disconnect', address, error)
    if (isClosed) return
    if (error !== undefined) reporter.logger.warn(`disconnected from ${address}: ${error.message}`)
    else reporter.logger.info(`reconnecting to ${address} after a pause of this process`)
  }

  #retryAfter(delayMs: number): void {
    this.state = 'waiting'
    this.#retryAt = performance.now() + delayMs
    clearTimeout(this.#retryTimer)
    this.#retryTimer = setTimeout(() => {
      this.state = 'idle'
      if (this.#keepsConnected || this.#isWanted) this.start()
    }, delayMs)
  }

  #closeIfRetired(): void {
    if (this.#isRetired && (this.pipeline?.messages ?? 0) === 0) this.close()
  }

  #endGrace(): void {
    this.#grace?.stop()
    this.#grace = undefined
  }
}
