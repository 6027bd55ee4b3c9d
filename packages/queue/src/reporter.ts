// Emits a queue's events, and prints those that have no listener.

import type { EventEmitter } from 'node:events'

import { asError } from '@tsq/protocol'

import type { Job, QueueEvents } from './types.ts'

const MAX_PRINTED = 100

export class QueueReporter<Data, AnyJob = Job<Data>> {
  readonly #queue: EventEmitter
  readonly #subject: string
  readonly #printed = new Set<string>()

  /** @param subject begins each printed text, such as `queue mail`. */
  constructor(queue: EventEmitter, subject: string) {
    this.#queue = queue
    this.#subject = subject
  }

  /**
   * Emits an event, and resolves when its listeners have ended. Without a listener, prints `text`
   * instead, once per distinct text.
   */
  report<E extends keyof QueueEvents>(
    text: string,
    event: E,
    ...args: QueueEvents<Data, AnyJob>[E]
  ): Promise<unknown> {
    const listeners = this.#queue.rawListeners(event)
    if (listeners.length === 0) this.#print(event, text, args[0])
    // A listener that throws or rejects must not stop the queue.
    const calls = listeners.map((listener) =>
      Promise.try(() => Reflect.apply(listener, this.#queue, args) as unknown).catch((thrown) =>
        this.#print(
          event,
          `a listener for '${event}' failed: ${asError(thrown).message}`,
          asError(thrown),
        ),
      ),
    )
    return Promise.all(calls)
  }

  #print(event: keyof QueueEvents, problem: string, error: unknown): void {
    // Warnings that name a job must leave room for errors.
    const limit = event === 'warning' ? MAX_PRINTED / 2 : MAX_PRINTED
    if (this.#printed.has(problem) || this.#printed.size >= limit) return
    this.#printed.add(problem)
    const detail = event === 'failed' ? (error as Error).stack : undefined
    process.emitWarning(`${this.#subject}: ${problem}`, { type: 'TsqWarning', detail })
  }
}
