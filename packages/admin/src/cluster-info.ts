import { type ApiOptions, Api } from './http/api.ts'
import type { Params } from './api/transport.ts'
import { type PartialResult, gather, type Gathered, warningsOf } from './http/gather.ts'
import {
  compareText,
  httpAddressOf,
  inOrder,
  mergeNodes,
  type NodeInfo,
  ownInfoIn,
  type RegisteredNodes,
  registeredNodesIn,
} from './node-info.ts'
import { readAs } from './responses/fields.ts'
import { CHANNELS, TOPICS } from './responses/nodes.ts'
import type { Json } from './shapes.ts'
import { topicNamesIn, topicStatsIn } from './stats/parse-stats.ts'
import type { TopicStats } from './stats/stats.ts'
import { SourceError } from './http/upstream-error.ts'

export interface ClusterInfoOptions extends ApiOptions {
  /** `host:port` of every nsqlookupd. */
  readonly lookupds: readonly string[]
  /** `host:port` of every nsqd, for a cluster without nsqlookupd. Ignored if there are lookupds. */
  readonly nsqds?: readonly string[]
  /** The nodes that are known to have a topic for which nsqlookupd does not list them yet. */
  readonly unlistedNodes?: (topic: string) => readonly NodeInfo[]
  /** Unix milliseconds; tests supply their own clock. */
  readonly now?: () => number
}

/** Which statistics are wanted; all by default. */
interface StatsFilter {
  readonly topic?: string
  readonly channel?: string
  /** Whether to include clients; false by default. */
  readonly clients?: boolean
}

/**
 * Queries the nsqlookupds and nsqds of a cluster over HTTP and merges their responses. A server that fails or sends an
 * invalid response is named in a warning. If all fail, an {@link UpstreamError} is thrown.
 *
 * Changes to the cluster are in `admin/`.
 */
export class ClusterInfo {
  /** For nsqds. Only this one sends the secret. */
  readonly api: Api
  readonly lookupApi: Api
  readonly nsqds: readonly string[]
  readonly #now: () => number
  readonly #unlistedNodes: ClusterInfoOptions['unlistedNodes']
  #lookupds: readonly string[]

  constructor(options: ClusterInfoOptions) {
    this.api = new Api(options)
    this.lookupApi = new Api({ ...options, nsqdSecret: '' })
    this.nsqds = options.nsqds ?? []
    this.#lookupds = options.lookupds
    this.#now = options.now ?? Date.now
    this.#unlistedNodes = options.unlistedNodes
  }

  /** A change takes effect with the next request. */
  get lookupds(): readonly string[] {
    return this.#lookupds
  }

  set lookupds(addresses: readonly string[]) {
    this.#lookupds = addresses
  }

  /** Whether nodes are discovered through nsqlookupd. Otherwise only the configured ones are known. */
  get hasLookupds(): boolean {
    return this.#lookupds.length > 0
  }

  /** The names of all topics, sorted. @throws {UpstreamError} */
  async topics(): Promise<PartialResult<string[]>> {
    const gathered = this.hasLookupds
      ? await this.#queryLookupds('/topics', {}, (json) => readAs(TOPICS, json).topics)
      : await gather(this.nsqds, (address) => this.#topicNames(address))
    const warnings = warningsOf(this.hasLookupds ? 'nsqlookupd' : 'nsqd', gathered)
    return { value: namesOf(gathered), warnings }
  }

  /** A topic's channels according to nsqlookupd, sorted, including those on no node. @throws {UpstreamError} */
  async channels(topic: string): Promise<PartialResult<string[]>> {
    const gathered = await this.#queryLookupds(
      '/channels',
      { topic },
      (json) => readAs(CHANNELS, json).channels,
    )
    return { value: namesOf(gathered), warnings: warningsOf('nsqlookupd', gathered) }
  }

  /**
   * The nodes that have a topic.
   *
   * @throws {UpstreamError} with `isNotFound` when every nsqlookupd says that there is no such topic.
   */
  async topicNodes(topic: string): Promise<PartialResult<NodeInfo[]>> {
    return this.hasLookupds ? this.#lookUp(topic) : this.#findAmongNsqds(topic)
  }

  /** Every node of the cluster. @throws {UpstreamError} */
  async nodes(): Promise<PartialResult<NodeInfo[]>> {
    if (!this.hasLookupds) {
      const gathered = await gather(this.nsqds, async (address) => {
        const [info, topics] = await Promise.all([
          this.api.get(address, '/info', {}, (json) => json),
          this.#topicNames(address),
        ])
        return ownInfo(address, info, topics)
      })
      return { value: inOrder(valuesOf(gathered)), warnings: warningsOf('nsqd', gathered) }
    }
    const gathered = await this.#registered('/nodes', {})
    return { value: mergeNodes(valuesOf(gathered)), warnings: warningsOf('nsqlookupd', gathered) }
  }

  /**
   * Topic statistics per node, unmerged, in the order of the nodes.
   *
   * @throws {UpstreamError} also when there are no nodes.
   */
  async stats(
    nodes: readonly NodeInfo[],
    filter: StatsFilter = {},
  ): Promise<PartialResult<TopicStats[]>> {
    const { value, warnings } = await this.queryStats(nodes, filter, (json, node) =>
      topicStatsIn(json, node, this.#now()),
    )
    return { value: value.flat(), warnings }
  }

  /**
   * Like `stats`, for callers that need only a part.
   *
   * @param read extracts that part from a node's response; it may throw a `ShapeError`.
   */
  async queryStats<T>(
    nodes: readonly NodeInfo[],
    filter: StatsFilter,
    read: (json: Json, node: NodeInfo) => T,
  ): Promise<PartialResult<T[]>> {
    const params = statsParams(filter)
    const gathered = await gather(nodes, (node) =>
      this.api.get(httpAddressOf(node), '/stats', params, (json) => read(json, node)),
    )
    return { value: valuesOf(gathered), warnings: warningsOf('nsqd', gathered) }
  }

  /** Drops every connection. */
  close(): void {
    this.api.close()
    this.lookupApi.close()
  }

  async #lookUp(topic: string): Promise<PartialResult<NodeInfo[]>> {
    const gathered = await this.#registered('/lookup', { topic })
    // nsqlookupds do not share state, so it is normal for some not to know a topic.
    const isKnown = gathered.responses.length > 0
    const errors = gathered.errors.filter(({ status }) => !(isKnown && status === 404))
    const warnings = warningsOf('nsqlookupd', { ...gathered, errors })
    const byAddress = new Map<string, NodeInfo>()
    for (const node of [...valuesOf(gathered).flat(), ...(this.#unlistedNodes?.(topic) ?? [])]) {
      const address = httpAddressOf(node)
      if (!byAddress.has(address)) byAddress.set(address, node)
    }
    return { value: inOrder([...byAddress.values()]), warnings }
  }

  async #findAmongNsqds(topic: string): Promise<PartialResult<NodeInfo[]>> {
    const params = statsParams({ topic })
    const gathered = await gather(this.nsqds, async (address) => {
      const names = await this.api.get(address, '/stats', params, topicNamesIn)
      if (!names.includes(topic)) return []
      const info = await this.api.get(address, '/info', {}, (json) => json)
      return [ownInfo(address, info, [topic])]
    })
    const nodes = inOrder(valuesOf(gathered).flat())
    return { value: nodes, warnings: warningsOf('nsqd', gathered) }
  }

  #topicNames(address: string): Promise<string[]> {
    return this.api.get(address, '/stats', statsParams({}), topicNamesIn)
  }

  #queryLookupds<T>(
    path: string,
    params: Params,
    read: (json: Json, address: string) => T,
  ): Promise<Gathered<string, T>> {
    return gather(this.#lookupds, (address) =>
      this.lookupApi.get(address, path, params, (json) => read(json, address)),
    )
  }

  /**
   * The nodes that each nsqlookupd lists. Entries that aren't a valid nsqd are left out and reported as an error.
   */
  async #registered(path: string, params: Params): Promise<Gathered<string, readonly NodeInfo[]>> {
    const { responses, errors } = await this.#queryLookupds(path, params, registeredNodesIn)
    const invalid = responses.flatMap(({ source, value }) =>
      registrationErrors(source, path, value),
    )
    return {
      responses: responses.map(({ source, value }) => ({ source, value: value.nodes })),
      errors: [...errors, ...invalid],
    }
  }
}

function registrationErrors(
  lookupd: string,
  path: string,
  { leftOut }: RegisteredNodes,
): SourceError[] {
  if (leftOut === 0) return []
  const text = `Get "http://${lookupd}${path}": ${leftOut} invalid nsqd registrations ignored`
  return [new SourceError(text, lookupd, 200)]
}

function statsParams({ topic, channel, clients = false }: StatsFilter): Params {
  return {
    format: 'json',
    ...(topic === undefined ? {} : { topic }),
    ...(channel === undefined ? {} : { channel }),
    ...(clients ? {} : { include_clients: 'false' }),
  }
}

function ownInfo(address: string, info: Json, topics: readonly string[]): NodeInfo {
  try {
    return ownInfoIn(info, topics)
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error)
    throw new SourceError(
      `Get "http://${address}/info": invalid response: ${reason}`,
      address,
      200,
      error,
    )
  }
}

function valuesOf<T>({ responses }: Gathered<unknown, T>): T[] {
  return responses.map(({ value }) => value)
}

function namesOf(gathered: Gathered<unknown, readonly string[]>): string[] {
  return [...new Set(valuesOf(gathered).flat())].toSorted(compareText)
}
