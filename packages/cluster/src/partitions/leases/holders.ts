// Leases across nodes. See docs/dev/failover.md#the-handover-of-a-shard.

import type { Channel, ChannelLog, HoldingSender, Subscriber, Topic, TopicPart } from '@tsq/broker'
import { SEQUENCE_MODULUS } from '@tsq/protocol'

import type { RemoteContext } from '../exchange/context.ts'
import type { QueueOf } from '../exchange/record-queue.ts'
import { formatLease, type HolderContext } from './context.ts'
import type { Moved } from '../exchange/lease-formats.ts'
import { LeaseCalls } from './lease-calls.ts'
import { MovedMessages } from './moved-messages.ts'
import { RemoteLeases } from './remote-leases.ts'

/** Acts for those of this node's consumers that have leases in the logs of other nodes. */
export class Holders {
  readonly calls: LeaseCalls
  readonly #context: RemoteContext
  readonly #workers = new Map<Subscriber, RemoteLeases>()
  readonly #moved = new Set<MovedMessages>()

  constructor(context: RemoteContext, queueOf: QueueOf) {
    this.#context = context
    this.calls = new LeaseCalls(context, queueOf)
  }

  /** The messages that plain connections to this node have from shards that were handed over. */
  get movedCount(): number {
    return [...this.#moved].reduce((sum, { inFlightCount }) => sum + inFlightCount, 0)
  }

  contextOf(topic: Topic, channel: Channel): HolderContext {
    return { broker: this.#context.broker, calls: this.calls, topic, channel }
  }

  /** @param sender a subscriber of this node that has asked for leases. */
  leasesOf(topic: Topic, channel: Channel, sender: Subscriber): RemoteLeases {
    let leases = this.#workers.get(sender)
    if (leases === undefined) {
      const onClose = (): void => void this.#workers.delete(sender)
      leases = new RemoteLeases(this.contextOf(topic, channel), sender as HoldingSender, onClose)
      this.#workers.set(sender, leases)
    }
    return leases
  }

  /** Becomes the holder of a plain subscriber's messages. */
  trackMoved(topic: Topic, channel: Channel, subscriber: Subscriber, moved: Moved): void {
    if (moved.sequences.length === 0) return
    const messages = new MovedMessages(this.contextOf(topic, channel), subscriber, moved)
    this.#moved.add(messages)
    messages.join(() => this.#moved.delete(messages))
  }

  /** Turns a plain subscriber's messages in flight into leases. */
  convert(part: TopicPart, log: ChannelLog, subscriber: Subscriber): Moved {
    const { random } = this.#context.broker
    const half = (): string =>
      Math.floor(random() * 2 ** 32)
        .toString(16)
        .padStart(8, '0')
    const holder = { id: half() + half(), connection: 1, graceMs: 0 }
    const { token, sequences } = log.leases.convert(subscriber, holder)
    const bits = sequences.map((sequence) => sequence % SEQUENCE_MODULUS)
    // Copied, because a log that moves into a shard gives its prefixes up.
    return { holder, token, prefixes: [...part.idPrefixes], sequences: bits }
  }

  /**
   * Keeps what this node's subscribers have in flight from a log, whose last checkpoint must follow
   * in the same tick.
   */
  handOver(part: TopicPart): void {
    const topic = this.#context.broker.find(part.name)
    if (topic?.parts.includes(part) !== true) return
    for (const channel of part.channels.values()) {
      const own = topic.channels.get(channel.name)
      if (own === undefined || channel.isEphemeral) continue
      for (const subscriber of own.subscribers) {
        const proxy = own.sources.proxyOf(channel, subscriber)
        if (proxy === undefined || proxy.inFlight === 0) continue
        if (subscriber.holder === undefined) {
          this.trackMoved(topic, own, subscriber, this.convert(part, channel, proxy))
          continue
        }
        const leases = this.leasesOf(topic, own, subscriber)
        for (const { sequence, token } of channel.leases.leasedTo(proxy)) {
          leases.moved(formatLease(part.idPrefixes[0]!, sequence, token))
        }
      }
    }
  }

  /** Call once a second, and when this node has begun to serve a shard. */
  update(): void {
    for (const leases of this.#workers.values()) leases.forgetLocal()
  }
}
