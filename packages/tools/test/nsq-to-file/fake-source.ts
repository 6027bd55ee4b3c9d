import { EventEmitter } from 'node:events'

import type { ConsumerEvents, Message, MessageHandler } from '@tsq/client'

import type { MessageSource } from '../../src/nsq-to-file/topic-archiver.ts'

/** Hands out messages, and records which are finished. */
export class FakeSource extends EventEmitter<ConsumerEvents> implements MessageSource {
  isStarved = false
  /** How long ago the messages were published. */
  ageMs = 0
  readonly finished: string[] = []
  /** Requeued without an attempt. */
  readonly returned = new Set<string>()
  onFinish: (body: string) => void = () => undefined
  #handler: MessageHandler = () => undefined

  run(handler: MessageHandler): void {
    this.#handler = handler
  }

  close(): Promise<void> {
    return Promise.resolve()
  }

  send(...bodies: readonly string[]): void {
    for (const body of bodies) {
      const message = {
        body: Buffer.from(body),
        publishedAt: new Date(Date.now() - this.ageMs),
        disableAutoResponse: () => undefined,
        finish: () => {
          this.onFinish(body)
          this.finished.push(body)
        },
        requeue: (_: number, { counts = true }) => counts || this.returned.add(body),
      }
      void this.#handler(message as unknown as Message)
    }
  }
}
