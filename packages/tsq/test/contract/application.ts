import { type Answer, failureOf } from './answers.ts'
import { QueueCalls, trace } from './queue-calls.ts'
import type { Script, Step, TopicCall } from './script.ts'
import type { Setup } from './setup.ts'
import { TopicCalls } from './topic-calls.ts'

/** The clients with which a script is played on one setup. */
export class Application implements AsyncDisposable {
  readonly #queue: QueueCalls
  readonly #topic: TopicCalls

  constructor(setup: Setup, script: Script) {
    this.#queue = new QueueCalls(setup, script)
    this.#topic = new TopicCalls(setup, script)
  }

  /** A call that fails has that as its answer. */
  async take(step: Step): Promise<Answer> {
    trace(JSON.stringify(step))
    try {
      return (await this.#queue.make(step)) ?? (await this.#topic.make(step as TopicCall))
    } catch (error) {
      return failureOf(error)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#queue.close(), this.#topic.close()])
  }
}
