import { setTimeout as sleep } from 'node:timers/promises'

import { ConnectionError, OutcomeUnknownError } from '@tsq/client'
import { homeOf } from '@tsq/protocol'

import { inRounds, NotDelivered } from './delivery.ts'
import type { Outlets } from './outlets.ts'

const PROBE_INTERVAL_MS = 1_000

/** The nsqd behind an outlet. */
export interface Destination {
  readonly address: string
  /** Resolves at once if it is connected. */
  connect(): Promise<void>
}

interface ByKeySettings<M> {
  readonly outlets: Outlets<M>
  /** In the order of the outlets. */
  readonly destinations: readonly Destination[]
  /** How often a message is tried again, after a wait, before it is requeued. */
  readonly retries: number
}

/**
 * Sends all messages of a key to one destination: the one that a `ProducerPool` would choose. A key moves only while no
 * connection to its destination can be made. An error response, a lost connection or slowness does not move it.
 */
export class ByKey<M> {
  readonly #settings: ByKeySettings<M>
  #reachable: readonly Destination[]

  constructor(settings: ByKeySettings<M>) {
    this.#settings = settings
    this.#reachable = settings.destinations
  }

  /** @throws {NotDelivered} when the message should be requeued. */
  deliver(message: M, key: string, stop: AbortSignal): Promise<void> {
    return inRounds(this.#settings.retries, stop, () => this.#send(message, key, stop))
  }

  async #send(message: M, key: string, stop: AbortSignal): Promise<void> {
    const { outlets, destinations } = this.#settings
    let cause: Error | undefined
    // Enough to pass every unreachable destination, and to reconnect once.
    for (let left = destinations.length + 1; left > 0; left--) {
      const home = homeOf(key, this.#reachable)
      if (home === undefined) break
      try {
        await outlets.send(destinations.indexOf(home), message)
        return
      } catch (error) {
        cause = error as Error
        if (!(error instanceof ConnectionError || error instanceof OutcomeUnknownError)) break
        if (stop.aborted) break
        if (await isUnreachable(home)) void this.#skipUntilBack(home, stop)
      }
    }
    throw new NotDelivered(cause?.message ?? 'no destination is reachable', false, cause)
  }

  /** Probes without a message, which the later ones of its key would overtake. */
  async #skipUntilBack(destination: Destination, stop: AbortSignal): Promise<void> {
    if (!this.#reachable.includes(destination)) return
    this.#reachable = this.#reachable.filter((one) => one !== destination)
    do await sleep(PROBE_INTERVAL_MS, undefined, { ref: false })
    while (!stop.aborted && (await isUnreachable(destination)))
    this.#reachable = [...this.#reachable, destination]
  }
}

function isUnreachable(destination: Destination): Promise<boolean> {
  return destination.connect().then(
    () => false,
    (error: unknown) => error instanceof ConnectionError,
  )
}
