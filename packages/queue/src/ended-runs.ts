// Lets a listener for `completed` or `failed` act on the job that has just ended.

import type { Message } from '@tsq/client'

import { ignoreDeparted, type QueueConnector, Unsettled } from './connector.ts'
import type { Job } from './types.ts'

/**
 * The runs whose listeners have not returned yet. A run's response and a listener's call travel on
 * different connections, so nsqd could get the call first and still count the job as running. An add
 * that reuses the id would then be a duplicate. Only a call for such an id waits.
 */
export class EndedRuns {
  /** By the name that `CallOrder` has for the job. */
  readonly #runs = new Map<string, Message>()
  readonly #connector: QueueConnector
  readonly #topic: string

  constructor(connector: QueueConnector, topic: string) {
    this.#connector = connector
    this.#topic = topic
  }

  /** @param callListeners resolves when they have all returned, and never rejects. */
  report({ id, message }: Job, callListeners: () => Promise<unknown>): void {
    const name = `id ${id}`
    this.#runs.set(name, message)
    void callListeners().then(() => this.#runs.get(name) === message && this.#runs.delete(name))
  }

  /** Returns `start`, delayed until nsqd has ended the runs of these jobs. */
  before<R>(names: readonly string[], start: () => Promise<R>): () => Promise<R> {
    const runs = this.#runs.size === 0 ? [] : names.flatMap((name) => this.#runs.get(name) ?? [])
    if (runs.length === 0) return start
    // If nsqd cannot tell, the call reports the state that it meets, or fails by itself.
    return () => Promise.allSettled(runs.map((run) => this.#ended(run))).then(start)
  }

  #ended(run: Message): Promise<void> {
    const { channel } = this.#connector
    return this.#connector.request(async (admin) => {
      const status = await admin.findMessage(this.#topic, run.id, { channel }).catch(ignoreDeparted)
      const found = status?.channels[0]
      const isRunning = found?.state === 'in_flight' && found.attempts === run.attempts
      // A dead letter has its reason once it is stored. Until then its message keeps the id.
      const isDying = found?.state === 'dead' && found.why === undefined
      if (run.hasResponded && (isRunning || isDying))
        throw new Unsettled(`nsqd has not ended the run of message ${run.id}`)
    })
  }
}
