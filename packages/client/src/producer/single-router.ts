// The routing of a producer: every publish goes to its one nsqd, and none is retried.

import { asError } from '@tsq/protocol'

import { onAbort } from '../abort.ts'
import type { Address } from '../connection/address.ts'
import { publishChannel } from '../diagnostics.ts'
import { ConnectionError, NsqError } from '../errors.ts'
import type { Reporter } from '../reporter.ts'
import type { Link, LinkChange } from './link.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { ProducerEvents } from './producer-events.ts'
import type { Publish } from './publish.ts'
import { SendQueue, type Router } from './send-queue.ts'

export class SingleRouter implements Router {
  readonly name = 'producer'
  readonly address: string
  readonly queue: SendQueue
  readonly link: Link
  readonly #options: ProducerSettings
  /** The calls of {@link connect} that wait for the next attempt. */
  readonly #waiters = new Set<(error?: Error) => void>()

  constructor(address: Address, options: ProducerSettings, reporter: Reporter<ProducerEvents>) {
    this.address = address.key
    this.#options = options
    this.queue = new SendQueue(options, reporter, this)
    this.link = this.queue.addLink(address)
    // Later, so that the caller can add listeners first.
    if (options.keepConnected) queueMicrotask(() => this.link.start())
  }

  connect(signal: AbortSignal | undefined): Promise<void> {
    if (signal?.aborted === true) return Promise.reject(asError(signal.reason))
    if (this.queue.isClosing) return Promise.reject(this.queue.closedError())
    if (this.link.state === 'connected') return Promise.resolve()
    return new Promise((resolve, reject) => {
      const stopListening = onAbort(signal, () => waiter(asError(signal?.reason)))
      const waiter = (error?: Error): void => {
        this.#waiters.delete(waiter)
        stopListening()
        if (error === undefined) resolve()
        else reject(error)
      }
      this.#waiters.add(waiter)
      this.link.start()
    })
  }

  route(): Link | undefined {
    if (this.link.pipeline !== undefined) return this.link
    this.link.start()
    return undefined
  }

  refusalOf(): Error | undefined {
    return this.#isOffline() ? this.#notConnected() : undefined
  }

  onAccepted({ topic, messages, bodyBytes: bytes, promise }: Publish): void {
    if (!publishChannel.hasSubscribers) return
    publishChannel.publish({ address: this.address, topic, messages, bytes, promise })
  }

  onChange(_link: Link, change: LinkChange): void {
    if (change.kind === 'connected') {
      for (const waiter of this.#waiters) waiter()
    } else if (change.kind === 'connectFailed') {
      const { error } = change
      for (const waiter of this.#waiters) waiter(error)
      const isPermanent = error instanceof NsqError && !error.retryable
      if (isPermanent || this.#isOffline()) this.queue.rejectWaiting(error)
    } else if (this.#isOffline()) {
      this.queue.rejectWaiting(this.#notConnected())
    }
  }

  onClose(error: Error): void {
    for (const waiter of this.#waiters) waiter(error)
  }

  /** Whether publishes must fail instead of waiting. */
  #isOffline(): boolean {
    return !this.#options.offlineQueue && this.link.state === 'waiting'
  }

  #notConnected(): ConnectionError {
    const details = { address: this.address, cause: this.queue.lastError }
    return new ConnectionError('ERR_NOT_CONNECTED', `not connected to ${this.address}`, details)
  }
}
