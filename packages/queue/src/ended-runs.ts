// Lets a listener for `completed` or `failed` act on the job that has just ended.

import type { Message } from '@tsq/client'
import type { JobView } from '@tsq/protocol'

import { Unsettled } from './connection/failures.ts'
import type { QueueConnector } from './connector.ts'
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

  constructor(connector: QueueConnector) {
    this.#connector = connector
  }

  /** @param callListeners resolves when they have all returned, and never rejects. */
  report({ id, message }: Job, callListeners: () => Promise<unknown>): void {
    const name = `id ${id}`
    this.#runs.set(name, message)
    void callListeners().then(() => this.#runs.get(name) === message && this.#runs.delete(name))
  }

  has(name: string): boolean {
    return this.#runs.has(name)
  }

  /** Returns `start`, delayed until nsqd has ended the runs of these jobs. */
  before<R>(names: readonly string[], start: () => Promise<R>): () => Promise<R> {
    if (this.#runs.size === 0) return start
    const runs = names.flatMap((name) => this.#runs.get(name) ?? [])
    if (runs.length === 0) return start
    // If nsqd cannot tell, the call reports the state that it meets, or fails by itself.
    return () => Promise.allSettled(runs.map((run) => this.#ended(run))).then(start)
  }

  /** Resolves once nsqd has ended a failed run, to whether its job is dead. */
  async isDead({ message, isLastAttempt }: Job): Promise<boolean> {
    const found = await this.#ended(message)
    if (found?.state === 'dead' || found?.state === 'dropped') return true
    // `keepDead` may have discarded the dead letter already.
    return isLastAttempt && (found === undefined || found.outcome === 'unknown')
  }

  #ended(run: Message): Promise<JobView | undefined> {
    const { topic, channel } = this.#connector
    const call = { op: 'find', topic, channel, message_id: run.id } as const
    return this.#connector.request(async ({ caller }) => {
      const found = (await caller.ask(call)).job
      const isRunning = found?.state === 'running' && found.attempts === run.attempts
      // A dead letter has its reason once it is stored. Until then its message keeps the id.
      const isDying = found?.state === 'dead' && found.why === undefined
      if (run.hasResponded && (isRunning || isDying))
        throw new Unsettled(`nsqd has not ended the run of message ${run.id}`)
      return found
    })
  }
}
