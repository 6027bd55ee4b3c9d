// What a former leader does for the consumers of a relay, whose responses may be on their way to it.
//
//   former leader                           relay
//   becomes the holder
//   moved(consumer, leases) ──────────────► becomes the holder of those without a response
//   passes responses to the successor ◄──── the responses so far
//   forgets the rest ◄───────────────────── took(consumer, token)
//
// A relay that is not heard gets no `moved`, so the former leader stays the holder.

import type { Subscriber } from '@tsq/broker'
import { MESSAGE_ID_BYTES } from '@tsq/protocol'

import type { ConsumerRecord } from '../exchange/records.ts'
import type { RemoteSubscriber } from './remote-subscriber.ts'
import type { MovedMessages } from '../leases/moved-messages.ts'

interface Delivered {
  readonly consumer: number
  readonly subscriber: RemoteSubscriber
  readonly messages: MovedMessages
}

/** The messages of one watch that have moved to another leader. */
export class FormerDeliveries {
  #all: Delivered[] = []

  get count(): number {
    return this.#all.reduce((sum, { messages }) => sum + messages.inFlightCount, 0)
  }

  add(consumer: number, subscriber: RemoteSubscriber, messages: MovedMessages): void {
    this.#all.push({ consumer, subscriber, messages })
  }

  /** Forgets the consumers that have nothing left. */
  update(): void {
    this.#all = this.#all.filter(({ messages }) => messages.inFlightCount > 0)
  }

  apply(record: ConsumerRecord): void {
    for (const one of this.#all) if (one.consumer === record.body.consumer) apply(one, record)
  }
}

function apply({ subscriber, messages }: Delivered, { kind, body, payload }: ConsumerRecord): void {
  switch (kind) {
    case 'accept':
      subscriber.accept(body.fetch, body.count, {
        takeBack: (one: Subscriber, run: Buffer, at: number) =>
          void messages.requeue(one, run, at, 0, 'unread'),
      })
      break
    case 'finish':
      for (let at = 0; at < payload.length; at += MESSAGE_ID_BYTES)
        messages.finish(subscriber, payload, at)
      break
    case 'requeue':
      messages.requeue(subscriber, payload, 0, body.delayMs, body.how)
      break
    case 'touch':
      messages.touch(subscriber, payload, 0)
      break
    case 'leave':
      messages.leave(body.inFlight, body.isInterrupted)
      break
    case 'took':
      if (body.token === messages.moved.token) messages.close()
  }
}
