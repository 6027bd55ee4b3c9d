import {
  type NamedMessage,
  type Position,
  PublishFailure,
  type RawValue,
  splitDeclared,
  TopicFull,
  UseAnotherNode,
} from '@tsq/broker'
import type { ChannelName, TopicName } from '@tsq/protocol'

import { MessageLocator } from '../calls/message-locator.ts'
import type { Change } from '../catalog/changes.ts'
import { channelIn, settingsOf, type TopicEntry } from '../catalog/entry.ts'
import { seekOf } from '../catalog/seek.ts'
import { BatchBuffers } from '../forwarding/batch-buffers.ts'
import { Forwarder } from '../forwarding/forwarder.ts'
import { Router, type RouterHost } from '../forwarding/router.ts'
import { SendWindow } from '../forwarding/send-window.ts'
import type { IdRequests } from '../ids/id-requests.ts'
import { CUT_OFF } from '../reach.ts'
import type { Components, CoordinatorContext } from './context.ts'

/** The routers of the partitioned topics, and what they share: one queue to each shard's leader. */
export class Routing implements RouterHost {
  readonly idRequests: IdRequests
  readonly #context: CoordinatorContext
  readonly #components: Components
  readonly #routers = new Map<TopicName, Router>()
  readonly #forwarders = new Map<number, Forwarder>()
  readonly #locator: MessageLocator
  readonly #window: SendWindow
  readonly #buffers = new BatchBuffers()
  readonly #probers = new Map<number, Forwarder>()
  /** Channels that a SUB is creating. */
  readonly #creating = new Map<string, Promise<void>>()

  constructor(context: CoordinatorContext, components: Components) {
    this.#context = context
    this.#components = components
    this.idRequests = components.idRequests
    this.#locator = new MessageLocator(context.broker, components)
    this.#window = new SendWindow(context.broker.clock)
  }

  get routers(): ReadonlyMap<TopicName, Router> {
    return this.#routers
  }

  /** Closes the former router if the layout has changed. Undefined unless the topic is partitioned. */
  routerOf(entry: TopicEntry): Router | undefined {
    const { name, layout } = entry
    const known = this.#routers.get(name)
    if (known?.isFor(entry) ?? layout === undefined) {
      known?.forgetDrained(layout!)
      return known
    }
    if (known !== undefined) known.isClosed = true
    this.#routers.delete(name)
    if (layout !== undefined) this.#routers.set(name, new Router(entry, layout, this))
    return this.#routers.get(name)
  }

  refusal(): PublishFailure | undefined {
    if (this.#context.broker.isDraining) return new UseAnotherNode('stopping', 'draining')
    return this.#components.reachWatch.isCutOff
      ? new UseAnotherNode('replication', CUT_OFF)
      : undefined
  }

  tracksIds(topic: TopicName): boolean {
    return this.#context.broker.find(topic)?.intake.tracked !== undefined
  }

  dedupeByOf(entry: TopicEntry): RawValue | undefined {
    const stored = settingsOf(entry)
    const [declared, byOperator] = splitDeclared(stored)
    const configured = this.#context.broker.topicRules.configured(entry.name, stored)
    return { ...declared, ...configured, ...byOperator }['dedupe_by']
  }

  forwarderOf(shard: number): Forwarder {
    return this.#forwarderIn(this.#forwarders, shard)
  }

  proberOf(shard: number): Forwarder {
    return this.#forwarderIn(this.#probers, shard)
  }

  #forwarderIn(forwarders: Map<number, Forwarder>, shard: number): Forwarder {
    const { peers, requests } = this.#components
    let forwarder = forwarders.get(shard)
    if (forwarder === undefined) {
      const context = {
        ...this.#context.streams,
        peers,
        requests,
        window: this.#window,
        buffers: this.#buffers,
      }
      forwarders.set(shard, (forwarder = new Forwarder(shard, context)))
    }
    return forwarder
  }

  locate(topic: TopicName, message: NamedMessage): Position | Promise<void> {
    return this.#locator.locate(topic, message)
  }

  ensureChannel(
    topic: TopicName,
    channel: ChannelName,
    place?: Position,
    isOfTool = false,
  ): Promise<void> | undefined {
    const { catalog, operations } = this.#components
    const entry = catalog.get(topic)!
    if ((channelIn(entry, channel)?.created ?? Infinity) <= entry.confirmed) return undefined
    // A consumer without a position must not be refused for that of another.
    const key = `${topic}/${channel}/${place?.kind}`
    let creating = this.#creating.get(key)
    if (creating !== undefined) return creating
    const start = place && seekOf(this.#context.broker.find(topic)!, channel, place, false)
    // A channel that only awaits its confirmation has its position already.
    if (place !== undefined && start === undefined && channelIn(entry, channel) === undefined)
      throw new PublishFailure('other', `from: ${place.kind} not found on this node`)
    const change: Change = { kind: 'create', channel, start, ...(isOfTool && { isOfTool }) }
    creating = operations
      .change(topic, change)
      .catch((cause: unknown) => {
        if (cause instanceof TopicFull) throw cause
        throw new PublishFailure('replication', (cause as Error).message, { cause })
      })
      .finally(() => this.#creating.delete(key))
    this.#creating.set(key, creating)
    return creating
  }

  leads(shard: number): boolean {
    return this.#components.shards.led.get(shard)?.takesPublishes === true
  }

  warn(topic: TopicName, text: string): void {
    this.#context.broker.find(topic)?.logger.warn(text, { about: 'input' })
  }

  onDefect(error: unknown): void {
    this.#context.broker.onDefect(error)
  }

  /** Call when a node has announced itself. */
  statusChanged(): void {
    for (const forwarder of this.#forwarders.values()) forwarder.statusChanged()
    for (const prober of this.#probers.values()) prober.statusChanged()
  }

  /** Stops asking former partitions whose ids have expired. Call once a second. */
  expireProbes(): void {
    const { broker } = this.#context
    const { resizer } = this.#components.operations
    for (const [name, router] of this.#routers) {
      if (!resizer.hasRecentChanges(name)) {
        router.probeOnly([], [])
        continue
      }
      const values = broker.find(name)?.settings.forTopic()
      // A delayed message may keep its id in a former partition for any time.
      const windowMs = values?.trackIds === false ? values.dedupeForMs : Infinity
      router.probeOnly(resizer.recentCounts(name, windowMs), resizer.recentlyMoved(name, windowMs))
    }
  }

  /** Resolves once everything that was published so far has its response. */
  flushed(): Promise<unknown> {
    const queues = [...this.#routers.values(), ...this.#forwarders.values()]
    return Promise.all(queues.map((one) => one.flushed()))
  }
}
