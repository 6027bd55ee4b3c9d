import type { Tracing } from '../../otel/hooks.ts'
import type { Message } from '../message.ts'
import type { MessageHandler } from './handlers.ts'

/** Runs a consumer's handlers in spans. It exists only with the option `tracing`. */
export class Spans {
  readonly #tracing: Tracing
  readonly #names: { readonly topic: string; readonly channel: string }
  readonly #unsettled = new WeakMap<Message, () => void>()

  constructor(tracing: Tracing, topic: string, channel: string) {
    this.#tracing = tracing
    this.#names = { topic, channel }
  }

  around(handler: MessageHandler): MessageHandler {
    return (message) => this.#process([message], false, () => handler(message))
  }

  aroundBatch(handler: (batch: readonly Message[]) => unknown): typeof handler {
    return (batch) => this.#process(batch, true, () => handler(batch))
  }

  /**
   * A loop's body is no function that could be wrapped, so its span lasts until the message is
   * settled.
   */
  untilSettled(handler: MessageHandler): MessageHandler {
    return (message) => {
      let result: unknown
      this.#process([message], false, () => {
        const settled = new Promise<void>((resolve) => this.#unsettled.set(message, resolve))
        result = handler(message)
        return settled
      })
      return result
    }
  }

  onSettled(message: Message): void {
    this.#unsettled.get(message)?.()
  }

  #process(messages: readonly Message[], isBatch: boolean, handle: () => unknown): unknown {
    return this.#tracing.process({ ...this.#names, messages, isBatch }, handle)
  }
}
