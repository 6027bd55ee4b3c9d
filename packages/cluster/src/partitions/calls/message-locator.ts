// Finds the message that a consumer's `from` names. Only the node that serves the message's log
// knows when the message was published, and the channel begins at that time in the other
// partitions.

import {
  type Broker,
  type NamedMessage,
  type Position,
  PublishFailure,
  resolvePublishId,
} from '@tsq/broker'
import type { TopicName } from '@tsq/protocol'

import * as json from '../../json-codec.ts'
import type { Catalog } from '../catalog/catalog.ts'
import { allPartitions } from '../catalog/entry.ts'
import { publishedMsOf } from '../catalog/seek.ts'
import type { Peers } from '../peers/peers.ts'
import type { Status } from '../peers/status.ts'
import type { Requests } from '../peers/requests.ts'

const TIMEOUT_MS = 3_000
/** How long a result is kept, so that the waiting commands find it when they run again. */
const KEPT_MS = 10_000
/** The limit on searches in progress plus kept results. */
const MAX_SEARCHES = 1_000

interface Search extends NamedMessage {
  readonly topic: string
}

interface Found {
  readonly id: string
  readonly publishedMs: number
}

interface Answer {
  readonly found: Found | undefined
  /** The shards whose partitions the node has searched. */
  readonly shards: readonly number[]
}

const SEARCH = json.object<Search>({
  topic: ['topic', json.string],
  kind: ['kind', json.string as json.Codec<Search['kind']>],
  id: ['id', json.string],
})

const FOUND = json.object<Found>({
  id: ['id', json.string],
  publishedMs: ['publishedMs', json.number],
})

const ANSWER = json.object<Answer>({
  found: ['found', json.optional(FOUND)],
  shards: ['shards', json.array(json.number)],
})

interface LocatorContext {
  readonly catalog: Catalog
  readonly peers: Peers
  readonly requests: Requests
  readonly shards: { readonly led: ReadonlyMap<number, { find(topic: string): unknown }> }
}

export class MessageLocator {
  readonly #broker: Broker
  readonly #context: LocatorContext
  readonly #searches = new Map<string, Position | Promise<void>>()

  constructor(broker: Broker, context: LocatorContext) {
    this.#broker = broker
    this.#context = context
    context.requests.handle('locate', async (_shard, body) =>
      json.toBytes(ANSWER, this.#searchHere(json.parse(SEARCH, body))),
    )
  }

  /** See `TopicRouter.locate`. */
  locate(topic: TopicName, { kind, id }: NamedMessage): Position | Promise<void> {
    const search = { topic, kind, id }
    const own = this.#searchHere(search)
    if (own.found !== undefined) return { kind: 'message', ...own.found }
    const key = `${topic} ${kind} ${id}`
    const known = this.#searches.get(key)
    if (known !== undefined) return known
    if (this.#searches.size >= MAX_SEARCHES)
      throw new PublishFailure('replication', 'from: too many messages are being searched for')
    const forget = (): void => void this.#searches.delete(key)
    const keep = (found: Found): void => {
      this.#searches.set(key, { kind: 'message', ...found })
      this.#broker.clock.after(KEPT_MS, forget)
    }
    const searching = this.#searchOthers(search, own).then(keep)
    searching.catch(forget)
    this.#searches.set(key, searching)
    return searching
  }

  #searchHere({ topic: name, kind, id: given }: Search): Answer {
    const topic = this.#broker.find(name)
    if (topic === undefined) return { found: undefined, shards: [] }
    const shards = [...this.#context.shards.led].flatMap(([shard, led]) =>
      led.find(name) === undefined ? [] : shard,
    )
    const id = kind === 'message' ? given : resolvePublishId(topic, given)[0]
    const publishedMs = id === undefined ? undefined : publishedMsOf(topic, id)
    return { found: publishedMs === undefined ? undefined : { id: id!, publishedMs }, shards }
  }

  /** @throws {PublishFailure} whose text says "not found" only if every partition was searched. */
  async #searchOthers(search: Search, own: Answer): Promise<Found> {
    const { catalog, peers } = this.#context
    const results = await Promise.allSettled(peers.others.map((node) => this.#ask(node, search)))
    const answers = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    const found = answers.find((one) => one.found !== undefined)?.found
    if (found !== undefined) return found
    const searched = new Set([own, ...answers].flatMap(({ shards }) => shards))
    const failure = results.find((one) => one.status === 'rejected')?.reason as Error | undefined
    const partitions = allPartitions(catalog.get(search.topic)?.layout)
    if (failure === undefined && partitions.every(({ shard }) => searched.has(shard)))
      throw new PublishFailure('other', 'from: message not found')
    const reason = failure?.message ?? 'a partition has no leader'
    throw new PublishFailure('replication', `from: cannot search for the message: ${reason}`)
  }

  async #ask({ id }: Status, search: Search): Promise<Answer> {
    const request = json.toBytes(SEARCH, search)
    return json.parse(
      ANSWER,
      await this.#context.requests.send(id, 'locate', 0, request, TIMEOUT_MS),
    )
  }
}
