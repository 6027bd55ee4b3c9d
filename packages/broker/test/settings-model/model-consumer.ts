import { readSequenceBits } from '@tsq/protocol'

import type { Channel } from '../../src/channel/channel.ts'
import { IN_FLIGHT } from '../../src/window/cells.ts'
import type { Lender } from '../../src/log/memory/chunk.ts'
import { Consumer, type ConsumerSettings, type Delivery } from '../support/consumer.ts'
import type { ChannelModel } from './channel-model.ts'
import { assertFair, assertMostUrgent } from './fairness.ts'

interface HeldDelivery extends Delivery {
  readonly sequence: number
}

interface DeliveryHooks {
  beforeDelivery(): void
  /** Called when a message that the consumer still holds is delivered to it again. */
  onTimeout(consumer: ModelConsumer, number: number): void
}

/** Reports its deliveries to the model. */
export class ModelConsumer extends Consumer {
  readonly model: ChannelModel
  readonly held = new Map<number, HeldDelivery>()
  readonly #hooks: DeliveryHooks

  constructor(
    channel: Channel,
    model: ChannelModel,
    settings: ConsumerSettings,
    hooks: DeliveryHooks,
  ) {
    super(channel, settings)
    this.model = model
    this.#hooks = hooks
  }

  /** The messages for which nsqd no longer accepts a response. */
  timedOut(): number[] {
    if (this.held.size === 0) return []
    const { window, messages } = this.channel.own.view()
    const numbers: number[] = []
    for (const [number, { sequence }] of this.held) {
      const isInFlight = window.stateOf(sequence) === IN_FLIGHT
      if (!isInFlight || messages.subscriberIdOf(sequence) !== this.id) numbers.push(number)
    }
    return numbers
  }

  override deliver(frames: Uint8Array, count: number, lender: Lender | undefined): void {
    super.deliver(frames, count, lender)
    const deliveries = this.take()
    for (const n of deliveries.map(numberOf)) if (this.held.has(n)) this.#hooks.onTimeout(this, n)
    for (const delivery of deliveries) {
      const n = numberOf(delivery)
      const sequence = sequenceOf(delivery.id)
      this.#hooks.beforeDelivery()
      const known = this.model.messages.get(n)
      if (known !== undefined) {
        assertFair(this.channel, this.model, known)
        assertMostUrgent(this.channel, this.model, known)
      }
      const message = this.model.delivered(this.channel, n, sequence, delivery.attempts, this.id)
      this.held.set(n, { ...delivery, sequence })
      this.channel.own.checkpoints.onceSaved(() => {
        if (message.queuePosition === 'delivered') message.queuePosition = 'checkpointed'
      })
    }
  }
}

function numberOf({ body }: Delivery): number {
  return (JSON.parse(body) as { n: number }).n
}

function sequenceOf(id: string): number {
  return readSequenceBits(Buffer.from(id), 0, Number.parseInt(id.slice(0, 6), 16))
}
