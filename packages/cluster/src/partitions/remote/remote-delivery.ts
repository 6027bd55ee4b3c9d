// Lets the consumers of any node receive a whole partitioned topic. See docs/dev/partitions.md#remote-delivery.

import type { TopicPart } from '@tsq/broker'

import { Holders } from '../leases/holders.ts'
import type { LeaseCalls } from '../leases/lease-calls.ts'
import { takesRequests } from '../peers/peers.ts'
import type { ShardStatus, Status } from '../peers/status.ts'
import type { RemoteContext } from '../exchange/context.ts'
import { EarlierLogs } from './earlier-logs.ts'
import type { Offers } from './offers.ts'
import { decodeBatch, type RelayRecord } from '../exchange/records.ts'
import { Relay } from './relay.ts'
import { RecordQueue } from '../exchange/record-queue.ts'
import { ServedRelay } from './served-relay.ts'
import type { WatchContext } from './served-watch.ts'

/** Connections have the positive subscriber ids, and a channel uses 0 and -1 as marks. All must fit in 32 bits. */
const FIRST_SUBSCRIBER_ID = -2
const SUBSCRIBER_IDS = 2 ** 30

/** Connects this node's two roles, as a relay and as a leader, to the other nodes. */
export class RemoteDelivery {
  readonly relay: Relay
  readonly #context: WatchContext
  /** Both by node id. */
  readonly #queues = new Map<string, RecordQueue>()
  readonly #served = new Map<string, ServedRelay>()
  /** By shard, the last announcement of a leader that took requests. */
  readonly #leaders = new Map<number, ShardStatus>()

  constructor(context: RemoteContext) {
    let subscribers = 0
    const queueOf = (node: string): RecordQueue => this.#queueOf(node)
    const holders = new Holders(context, queueOf)
    this.#context = {
      ...context,
      earlierLogs: new EarlierLogs(context.broker, context.catalog),
      queueOf,
      holders,
      nextSubscriberId: () => FIRST_SUBSCRIBER_ID - (subscribers++ % SUBSCRIBER_IDS),
    }
    this.relay = new Relay(this.#context)
    context.broker.onSubscribed = (topic, channel, from) =>
      this.relay.subscribed(topic, channel, from)
    context.broker.leaseRoute = (topic, channel, sender) => holders.leasesOf(topic, channel, sender)
    context.requests.handle('relay', async (_, batch) => this.#receive(batch))
    context.signal.addEventListener('abort', () => this.#stopServing())
  }

  get leaseCalls(): LeaseCalls {
    return this.#context.holders.calls
  }

  get earlierLogs(): EarlierLogs {
    return this.#context.earlierLogs
  }

  /**
   * Turns the messages that plain consumers have in flight from these logs into leases. Their last
   * checkpoints must follow in the same tick.
   */
  handOver(parts: readonly TopicPart[]): void {
    for (const part of parts) {
      this.#context.holders.handOver(part)
      for (const { watches } of this.#served.values()) {
        for (const watch of watches.values()) watch.handOver(part)
      }
    }
  }

  /** The messages of former leaders whose responses can reach the successor only through this node. */
  get movedCount(): number {
    const { holders, peers } = this.#context
    let count = holders.movedCount
    for (const [node, { watches }] of this.#served) {
      if (peers.find(node) === undefined) continue
      for (const { former } of watches.values()) count += former?.count ?? 0
    }
    return count
  }

  /** Takes back what another node's consumers have in flight, as if they had disconnected. */
  takeBack(node: string): void {
    for (const watch of this.#served.get(node)?.watches.values() ?? []) watch.detach()
  }

  /** Must precede the saving and closing of the logs. */
  #stopServing(): void {
    for (const node of this.#served.keys()) this.takeBack(node)
  }

  #queueOf(node: string): RecordQueue {
    let queue = this.#queues.get(node)
    if (queue === undefined) {
      queue = new RecordQueue(this.#context, node, () => this.#served.get(node)?.serveFetches())
      this.#queues.set(node, queue)
    }
    return queue
  }

  #receive(batch: Buffer): void {
    const { node, records } = decodeBatch(batch)
    try {
      for (const record of records) this.#apply(node, record)
      this.#served.get(node)?.serveFetches()
    } catch (error) {
      this.#context.broker.onDefect(error)
    }
  }

  #apply(node: string, record: RelayRecord): void {
    if (record.kind === 'offer') {
      this.relay.find(record.watch)?.onOffer(record.body)
    } else if (record.kind === 'messages') {
      this.relay.find(record.watch)?.onMessages(record.body, record.payload)
    } else if (record.kind === 'leases') {
      this.#context.holders.calls.serve(node, record.watch, record.body, record.payload)
    } else if (record.kind === 'outcomes') {
      this.#context.holders.calls.onAnswer(record.watch, record.payload)
    } else if (record.kind === 'moved') {
      const { consumer, moved } = record.body
      this.relay.find(record.watch)?.onMoved(consumer, moved)
      this.#queueOf(node).send('took', record.watch, { consumer, token: moved.token })
    } else {
      if (!this.#served.has(node)) this.#served.set(node, new ServedRelay(this.#context, node))
      this.#served.get(node)!.receive(record)
    }
  }

  /** Turns to a new leader without waiting for the next tick. */
  statusChanged({ shards }: Status): void {
    const changed = shards.filter(takesRequests).filter(({ shard, term, isServing }) => {
      const known = this.#leaders.get(shard)
      return known?.term !== term || known.isServing !== isServing
    })
    for (const one of changed) this.#leaders.set(one.shard, one)
    if (changed.length > 0) this.#context.broker.clock.soon(() => this.#followLeaders())
  }

  /** Serves logs that this node has just opened without waiting for the next tick. */
  opened(shard: number, parts: readonly TopicPart[]): void {
    for (const { watches } of this.#served.values()) {
      for (const watch of watches.values()) for (const part of parts) watch.opened(shard, part)
    }
    this.#context.holders.update()
  }

  #followLeaders(): void {
    this.relay.update()
    this.#context.holders.update()
  }

  /** Whether this node's consumers can get the messages of a shard. */
  reaches(shard: number): boolean {
    const leader = this.#context.peers.leaderOf(shard)
    if (leader?.isServing !== true || leader.isStalled === true) return false
    return this.#queues.get(leader.node.id)?.isStalled !== true
  }

  /** Call once a second. */
  tick(): void {
    this.#followLeaders()
    const all = new Set<Offers | undefined>()
    for (const [node, served] of this.#served) {
      served.update()
      for (const { offers } of served.watches.values()) all.add(offers)
      if (served.watches.size === 0) this.#served.delete(node)
    }
    for (const offers of all) offers?.tick()
    for (const [node, queue] of this.#queues) {
      // An idle queue still knows the round trip, which the next fetch needs.
      if (queue.isIdle && this.#context.peers.find(node) === undefined) this.#queues.delete(node)
    }
  }

  /** Resolves once the leaders have the responses that consumers have sent so far. */
  async flushed(): Promise<void> {
    const { broker, holders, peers } = this.#context
    await new Promise<void>((resolve) => broker.clock.soon(resolve))
    await holders.calls.ended()
    const leaders = peers.others.filter(({ shards }) => shards.length > 0)
    await Promise.all(leaders.map(async ({ id }) => this.#queues.get(id)?.flush()))
  }
}
