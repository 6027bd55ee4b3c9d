// Hot: counts the publishes that have been accepted and have not settled, and settles each exactly
// once.

import { asError } from '@tsq/protocol'

import { onAbort } from '../abort.ts'
import { QueueFullError } from '../errors.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { Publish } from './publish.ts'

export interface Load {
  readonly messages: number
  readonly bytes: number
}

/** A `flush` call. It waits for the publishes since the previous flush, and for that flush. */
interface Flush {
  readonly lastSequence: number
  pending: number
  readonly resolve: () => void
}

/**
 * Returns an error if adding `publish` to `load` would exceed the pending limits for `nodes` nodes.
 */
export function overload(
  load: Load,
  publish: Publish,
  limits: ProducerSettings,
  nodes: number,
  address: string | undefined,
): QueueFullError | undefined {
  const maxMessages = limits.maxPendingMessages * nodes
  if (load.messages + publish.messages > maxMessages) {
    const text = `${load.messages} messages pending, ${publish.messages} more > ${maxMessages}`
    return new QueueFullError(text, address)
  }
  const maxBytes = limits.maxPendingBytes * nodes
  if (load.bytes + publish.bodyBytes > maxBytes) {
    const text = `${load.bytes} bytes pending, ${publish.bodyBytes} more > ${maxBytes}`
    return new QueueFullError(text, address)
  }
  return undefined
}

export class Pending implements Load {
  messages = 0
  bytes = 0
  published = 0
  failed = 0
  #sequence = 0
  /** In call order. */
  readonly #flushes: Flush[] = []
  /** Pending messages accepted after the last flush. */
  #sinceFlush = 0

  /** Whether a call of {@link flushed} is waiting. */
  get isFlushing(): boolean {
    return this.#flushes.length > 0
  }

  add(publish: Publish, signal: AbortSignal | undefined): void {
    if (signal) {
      publish.stopListening = onAbort(signal, () => this.settle(publish, asError(signal.reason)))
    }
    publish.sequence = ++this.#sequence
    this.messages += publish.messages
    this.bytes += publish.bodyBytes
    this.#sinceFlush += publish.messages
  }

  /** Only the first call for a publish has an effect. */
  settle(publish: Publish, error: Error | undefined): void {
    if (publish.isSettled) return
    publish.isSettled = true
    publish.stopListening?.()
    this.messages -= publish.messages
    this.bytes -= publish.bodyBytes
    if (error === undefined) {
      this.published += publish.messages
      publish.resolve()
    } else {
      this.failed += publish.messages
      publish.reject(error)
    }
    const flush = this.#flushOf(publish)
    if (flush === undefined) {
      this.#sinceFlush -= publish.messages
      return
    }
    flush.pending -= publish.messages
    while (this.#flushes[0]?.pending === 0) this.#flushes.shift()?.resolve()
  }

  /** Resolves when the publishes that are pending now have settled. */
  flushed(): Promise<void> {
    if (this.messages === 0) return Promise.resolve()
    return new Promise((resolve) => {
      this.#flushes.push({ lastSequence: this.#sequence, pending: this.#sinceFlush, resolve })
      this.#sinceFlush = 0
    })
  }

  /** Publishes mostly settle in order, so this is usually the first. */
  #flushOf({ sequence }: Publish): Flush | undefined {
    for (const flush of this.#flushes) if (sequence <= flush.lastSequence) return flush
    return undefined
  }
}
