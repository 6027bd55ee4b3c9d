// Hot: chooses the partition of every message.

import { Partitioner, type Place, type Publisher, type TopicRouter } from '@tsq/broker'
import { type ChannelName, isEphemeralName, type TopicName } from '@tsq/protocol'

import { type Layout, settingsOf, type TopicEntry } from '../catalog/entry.ts'
import { encodeTarget } from './batch.ts'
import type { Forwarder } from './forwarder.ts'
import { RoutedPublisher, type Routes } from './routed-publisher.ts'

export interface RouterHost {
  /** Why this node refuses all publishes; undefined while it does not. */
  refusal(): string | undefined
  forwarderOf(shard: number): Forwarder
  leads(shard: number): boolean
  ensureChannel(topic: TopicName, channel: ChannelName, from?: Place): Promise<void> | undefined
  onDefect(error: unknown): void
}

/** Routes the publishes to one generation of a partitioned topic. */
export class Router implements TopicRouter, Routes {
  readonly name: TopicName
  readonly generation: number
  readonly target: Buffer
  /** Set once the topic is deleted. */
  isClosed = false
  readonly #host: RouterHost
  readonly #routes: readonly { readonly shard: number; readonly forwarder: Forwarder }[]
  readonly #partitioner: Partitioner
  #lastUnkeyed = 0

  constructor(entry: TopicEntry, { generation, partitions }: Layout, host: RouterHost) {
    const { order_by: orderBy = 'off', dedupe_by: dedupeBy = 'off' } = settingsOf(entry)
    this.name = entry.name
    this.generation = generation
    this.target = this.targetFor(undefined)
    this.#host = host
    this.#routes = partitions.map(({ shard }) => ({ shard, forwarder: host.forwarderOf(shard) }))
    this.#partitioner = new Partitioner(partitions.length, String(orderBy), String(dedupeBy))
  }

  get refusal(): string | undefined {
    return this.#host.refusal()
  }

  targetFor(channel: ChannelName | undefined): Buffer {
    return encodeTarget({ topic: this.name, generation: this.generation, channel })
  }

  forwarderFor(source: Buffer, headers: number, body: number, end: number): Forwarder {
    const routes = this.#routes
    const partition = this.#partitioner.partitionOf(source, headers, body, end)
    if (partition !== -1) return routes[partition]!.forwarder
    // Takes turns among the partitions that this node leads, or among all if it leads none.
    for (let tried = 0; tried <= routes.length; tried++) {
      this.#lastUnkeyed = (this.#lastUnkeyed + 1) % routes.length
      if (this.#host.leads(routes[this.#lastUnkeyed]!.shard)) break
    }
    return routes[this.#lastUnkeyed]!.forwarder
  }

  openPublisher(): Publisher {
    return new RoutedPublisher(this)
  }

  ensureChannel(name: ChannelName, from: Place | undefined): Promise<void> | undefined {
    if (isEphemeralName(name)) return undefined
    return this.#host.ensureChannel(this.name, name, from)
  }

  onDefect(error: unknown): void {
    this.#host.onDefect(error)
  }
}
