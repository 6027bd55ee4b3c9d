import { setTimeout as sleep } from 'node:timers/promises'

import { ConnectionError, OutcomeUnknownError } from '@tsq/client'
import { homeOf } from '@tsq/protocol'

import { withRetries, NotDelivered } from './delivery.ts'
import type { Destinations } from './destinations.ts'

const PROBE_INTERVAL_MS = 1_000

/** The nsqd behind a destination. */
export interface NsqdNode {
  readonly address: string
  /** Resolves at once if it is connected. */
  connect(): Promise<void>
}

interface ByKeySettings<M> {
  readonly destinations: Destinations<M>
  /** In the same order as `destinations`. */
  readonly nodes: readonly NsqdNode[]
  /** Number of retries, with back-off, before a message is requeued. */
  readonly retries: number
}

/**
 * Sends all messages of a key to one destination: the one that a `ProducerPool` would choose. A key moves only while no
 * connection to its destination can be made. An error response, a lost connection or slowness does not move it.
 */
export class ByKey<M> {
  readonly #settings: ByKeySettings<M>
  #reachable: readonly NsqdNode[]

  constructor(settings: ByKeySettings<M>) {
    this.#settings = settings
    this.#reachable = settings.nodes
  }

  /** @throws {NotDelivered} when the message should be requeued. */
  deliver(message: M, key: string, stop: AbortSignal): Promise<void> {
    return withRetries(this.#settings.retries, stop, () => this.#send(message, key, stop))
  }

  async #send(message: M, key: string, stop: AbortSignal): Promise<void> {
    const { destinations, nodes } = this.#settings
    let cause: Error | undefined
    // Enough to pass every unreachable destination, and to reconnect once.
    for (let left = nodes.length + 1; left > 0; left--) {
      const owner = homeOf(key, this.#reachable)
      if (owner === undefined) break
      try {
        await destinations.send(nodes.indexOf(owner), message)
        return
      } catch (error) {
        cause = error as Error
        if (!(error instanceof ConnectionError || error instanceof OutcomeUnknownError)) break
        if (stop.aborted) break
        if (await isUnreachable(owner)) void this.#skipUntilBack(owner, stop)
      }
    }
    throw new NotDelivered(cause?.message ?? 'no destination is reachable', false, cause)
  }

  /** Probes without a message, because later messages of the same key would overtake it. */
  async #skipUntilBack(node: NsqdNode, stop: AbortSignal): Promise<void> {
    if (!this.#reachable.includes(node)) return
    this.#reachable = this.#reachable.filter((one) => one !== node)
    do await sleep(PROBE_INTERVAL_MS, undefined, { ref: false })
    while (!stop.aborted && (await isUnreachable(node)))
    this.#reachable = [...this.#reachable, node]
  }
}

function isUnreachable(node: NsqdNode): Promise<boolean> {
  return node.connect().then(
    () => false,
    (error: unknown) => error instanceof ConnectionError,
  )
}
